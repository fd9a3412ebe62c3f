package rdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/cachedserver/cached/internal/test/suite"
)

// pack makes a listpack of strings.
func packValue(elems ...string) string {
	b := make([]byte, 6)
	for _, e := range elems {
		b = packString(b, []byte(e))
	}
	b = append(b, 0xff)
	binary.LittleEndian.PutUint32(b, uint32(len(b)))
	binary.LittleEndian.PutUint16(b[4:], uint16(len(elems)))
	return string(b)
}

func le64(n int64) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(n)) }

func TestValuesOfNewerServersAreRead(t *testing.T) {
	names := slices.Concat([]byte{1, 2}, str("a"), str("bb"))
	for _, c := range []struct {
		name string
		typ  Type
		body []byte
		want string
	}{
		{"Valkey's hash with expiring fields", typeValkeyFields, slices.Concat([]byte{2}, str("a"), str("1"), le64(-1), str("b"), str("2"), le64(1005)), "a=1@0 b=2@1005"},
		{"template and listpack", typeTemplatePack, slices.Concat([]byte{0}, str(packValue("a", "bb")), str(packValue("7", "1", "2"))), "a=1@0 bb=2@0"},
		{"template and values", typeTemplate, slices.Concat(names, str("1"), str("2")), "a=1@0 bb=2@0"},
		{"too few values for a template", typeTemplatePack, slices.Concat(names, str(packValue("7", "1"))), "error: " + ErrFormat.Error()},
		{"too many values for a template", typeTemplatePack, slices.Concat(names, str(packValue("7", "1", "2", "3"))), "error: " + ErrFormat.Error()},
		{"an empty template", typeTemplate, []byte{1, 0}, "error: " + ErrFormat.Error()},
		{"a template that a payload cannot have", typeTemplateRef, append([]byte{7}, str("1")...), "error: " + ErrFormat.Error()},
		{"array", typeArray, []byte{0, 0}, "error: " + ErrNoType.Error()},
		{"a field that expired before time began", typeValkeyFields, slices.Concat([]byte{1}, str("a"), str("1"), le64(-2)), "error: " + ErrFormat.Error()},
	} {
		if got := read(t, c.typ, c.body); got != c.want {
			t.Errorf("%s: %.100q, want %.100q", c.name, got, c.want)
		}
	}
}

// valkeyFile is a file of Valkey.
func valkeyFile(version int, parts ...[]byte) []byte {
	b := slices.Concat([]byte(fmt.Sprintf("VALKEY%03d", version)), slices.Concat(parts...), []byte{opEOF})
	return binary.LittleEndian.AppendUint64(b, Checksum(b))
}

func keyOf(typ Type, name string, value ...[]byte) []byte {
	return slices.Concat([]byte{byte(typ &^ valkey)}, str(name), slices.Concat(value...))
}

// newerFiles are one with each type and operation that Redis has had since 8.6, and the same of
// Valkey since 9.0.
func newerFiles() [][]byte {
	last := keyOf(typeString, "last", str("v"))
	redis := [][]byte{
		{opTemplate, 7, 2}, str("a"), str("bb"), {opSelect, 0},
		keyOf(typeTemplatePackRef, "packed", str(packValue("7", "1", "2"))),
		keyOf(typeTemplateRef, "plain", []byte{7}, str("3"), str("4")),
		{opNoEvict, opKeyMeta, 2, 'k', 'm', 'e', 't', 2, 5, 0, 'n', 'e', 'x', 't', 5}, str("text"), {0},
		keyOf(typeString, "noted", str("v")),
		keyOf(typeArray, "array", []byte{3, 1, 9, 0, 0}, str("text"), []byte{5, 1}, le64(7), []byte{6, 2}, le64(8)),
		keyOf(typeBitmap, "bitmap", []byte{8}, str("bits")),
		keyOf(typeSetMembers, "members", le64(1000), []byte{2, 0}, str("a"), []byte{5}, str("b")),
		keyOf(typeSetMembersLP, "pack", le64(1000), str(packValue("a", "0"))),
		keyOf(typeLimiter, "limiter", []byte{0x80, 0, 0, 1, 0}),
		last,
	}
	valkeys := [][]byte{
		{opKeyMeta}, str("job"), {2, 1, 5, 7, 7},
		keyOf(typeValkeyFields, "hash", []byte{1}, str("a"), str("1"), le64(1005)),
		keyOf(typePathHash, "paths", []byte{1}, str("/a"), []byte{1}, str("f"), str("v")),
		last,
	}
	return [][]byte{file(17, redis...), valkeyFile(81, valkeys...)}
}

func TestOperationsOfNewerServers(t *testing.T) {
	files := newerFiles()
	for _, c := range []struct {
		file []byte
		want string
	}{
		{files[0], `0 last: v
0 noted: v
0 packed: a=1@0 bb=2@0
0 plain: a=3@0 bb=4@0
left out: "array" (array), "bitmap" (compressed bitmap), "members" (set with expiring members), "pack" (set with expiring members), "limiter" (rate limiter)
`},
		{files[1], "0 hash: a=1@1005\n0 last: v\nleft out: \"paths\" (path hash)\n"},
	} {
		if got := listing(t, c.file); got != c.want {
			t.Errorf("holds\n%s\nwant\n%s", got, c.want)
		}
	}
}

// What stands behind a value that cannot be stepped over cannot be read: the error says what to do.
func TestValuesThatEndTheReading(t *testing.T) {
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"a draft of Redis 7.4":          {file(12, keyOf(22, "k", []byte{0})), "the value has unknown Redis type 22."},
		"Redis of tomorrow":             {file(17, keyOf(40, "k", []byte{0})), "the value has unknown Redis type 40."},
		"Valkey of tomorrow":            {valkeyFile(82, keyOf(24, "k", []byte{0})), "the value has unknown Valkey type 24."},
		"writes among the keys":         {valkeyFile(81, []byte{opTemplate}, []byte("*1\r\n$4\r\nPING\r\n")), "create the file with SAVE"},
		"a template that is absent":     {file(15, keyOf(typeTemplateRef, "k", []byte{7}, str("1"))), ErrFormat.Error()},
		"a template twice":              {file(15, []byte{opTemplate, 7, 1}, str("a"), []byte{opTemplate, 7, 1}, str("a")), ErrFormat.Error()},
		"VALKEY with a number of Redis": {[]byte("VALKEY012\xff"), "invalid format version"},
		"REDIS with a number of Valkey": {[]byte("REDIS0080\xff"), "invalid format version"},
		"Valkey of the future":          {[]byte("VALKEY083\xff"), "Valkey RDB version 83, but cached supports only"},
	} {
		rd, err := NewReader(bytes.NewReader(c.file), Limits{})
		for err == nil {
			if _, err = rd.Next(); err == nil {
				err = rd.PassOver()
			}
		}
		if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
}

// squeeze compresses a file as Valkey does.
func squeeze(t testing.TB, method byte, b []byte) []byte {
	t.Helper()
	out := bytes.NewBuffer([]byte{'V', 'C', 'S', 1, method, 0, 1})
	var w io.WriteCloser = lz4.NewWriter(out)
	if method == 2 {
		var err error
		if w, err = zstd.NewWriter(out); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := w.Write(b); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestCompressedFilesAreRead(t *testing.T) {
	plain, err := os.ReadFile("testdata/valkey-9.1.rdb")
	if err != nil {
		t.Fatal(err)
	}
	want := listing(t, plain)
	for method := byte(1); method <= 2; method++ {
		packed := squeeze(t, method, plain)
		if got := listing(t, packed); got != want {
			t.Errorf("method %d: holds\n%s\nwant\n%s", method, got, want)
		}
		if err := readThrough(squeeze(t, method, append(bytes.Clone(plain), 'x'))); !strings.Contains(err.Error(), "extra data") {
			t.Errorf("method %d, trailing data: %v", method, err)
		}
		for name, b := range map[string][]byte{"cut off": packed[:len(packed)-3], "changed": append(packed[:len(packed)-1:len(packed)-1], packed[len(packed)-1]^1)} {
			if err := readThrough(b); err == io.EOF {
				t.Errorf("method %d, %s: no error", method, name)
			}
		}
	}
	if err := readThrough([]byte("VCS\x01\x09\x00\x01")); !strings.Contains(err.Error(), "rdbcompression yes") {
		t.Errorf("an unknown method: %v", err)
	}
}

func readThrough(b []byte) error {
	rd, err := NewReader(bytes.NewReader(b), Limits{})
	for err == nil {
		_, err = rd.Next()
	}
	return err
}

// An element of the largest length that fits in n bytes of seven bits has its length behind it
// in n bytes or in one more.
func TestLengthsBehindElementsOfListpacks(t *testing.T) {
	sizes := []int{16382, 16383, 16384, 2097150, 2097151, 2097152}
	if suite.IsLong() {
		sizes = append(sizes, 268435455)
	}
	for _, size := range sizes {
		text := strings.Repeat("x", size-5)
		usual := packValue(text, "behind")
		forms := []string{usual}
		if at := 6 + size; usual[at] == 0 {
			short := usual[:at] + "\x7f" + usual[at+2:]
			forms = append(forms, string(le32(len(short)))+short[4:])
		}
		if edge := size&(size+1) == 0; edge != (len(forms) == 2) {
			t.Errorf("%d bytes: %d forms", size, len(forms))
		}
		for i, b := range forms {
			var got []int
			ok := listpack([]byte(b), func(v []byte) bool {
				got = append(got, len(v))
				return true
			})
			if !ok || !slices.Equal(got, []int{len(text), len("behind")}) {
				t.Errorf("%d bytes, form %d: %v, elements of %v", size, i, ok, got)
			}
		}
	}
}
