package rdb

import (
	"bytes"
	"testing"
)

func TestIsIntegerInFilesAndPayloads(t *testing.T) {
	for text, want := range map[string]bool{
		"0": true, "-300": true, "70000": true, "5000000000": true, "-9223372036854775808": true,
		"": false, "007": false, "1.5": false, "9223372036854775808": false, "a text of more than twenty bytes": false,
	} {
		var value Appender
		value.string([]byte(text))
		if got := (Payload{Body: append([]byte{byte(typeString)}, value.Buf...)}).IsInteger(); got != want {
			t.Errorf("payload %q: got %t", text, got)
		}

		file := append([]byte("REDIS0004\x00\x01k"), value.Buf...)
		r, err := NewReader(bytes.NewReader(append(file, opEOF)), Limits{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.Next(); err != nil || r.IsInteger() != want {
			t.Errorf("file with %q: got %t, %v", text, r.IsInteger(), err)
		}
		if err := r.Skip(); err != nil || r.IsInteger() {
			t.Errorf("file with %q: after Skip, got %t, %v", text, r.IsInteger(), err)
		}
	}
}
