package rdb

import (
	"bytes"
	"testing"
)

func TestExpansionCountsCompressedStrings(t *testing.T) {
	const length = 10_000
	packed := new(packer).pack(bytes.Repeat([]byte("x"), length))
	compressed := append([]byte{formLZF, form14 | byte(len(packed)>>8), byte(len(packed)), form14 | length>>8, length & 0xff}, packed...)
	for _, c := range []struct {
		name     string
		head     []byte
		limit    int
		complete bool
	}{
		{"string above the limit", []byte{byte(typeString)}, length - 1, true},
		{"listpack", []byte{byte(typeHashPack)}, length, true},
		{"listpack above the limit", []byte{byte(typeHashPack)}, length - 1, false},
		{"list", []byte{byte(typeList), 1}, length, true},
		{"list above the limit", []byte{byte(typeList), 1}, length - 1, false},
	} {
		p := Payload{Body: append(c.head, compressed...), version: Version}
		added, complete := p.Expansion(c.limit)
		if added != int64(length-len(packed)) || complete != c.complete {
			t.Errorf("%s: got %d bytes and complete %v", c.name, added, complete)
		}
	}
}
