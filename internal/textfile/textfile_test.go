package textfile

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func encoded(t *testing.T, order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
	t.Helper()
	b, err := unicode.UTF16(order, mark).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestByteOrderMarkSelectsTheEncoding(t *testing.T) {
	const plain = "one\r\nzwölf\n"
	for _, text := range []string{
		plain, "\ufeff" + plain,
		encoded(t, unicode.LittleEndian, unicode.UseBOM, plain), encoded(t, unicode.BigEndian, unicode.UseBOM, plain),
	} {
		streamed, err := io.ReadAll(NewReader(strings.NewReader(text)))
		if whole := Decode([]byte(text)); string(whole) != plain || string(streamed) != plain || err != nil {
			t.Errorf("%q: Decode = %q, NewReader = %q, %v", text, whole, streamed, err)
		}
	}
}

func TestCheckLines(t *testing.T) {
	for text, valid := range map[string]bool{
		"a\nb": true, "a\r\n\r\nb\r": true, "a\r\r\nb": true, "# a\rb\r": false, "# a \r\r b": false,
		encoded(t, unicode.LittleEndian, unicode.IgnoreBOM, "# a\nb"): false,
	} {
		if err := CheckLines(text); (err == nil) != valid {
			t.Errorf("CheckLines(%q) = %v", text, err)
		}
	}
}

func TestOtherBytesAreTakenAsTheyAre(t *testing.T) {
	for _, text := range []string{"", "a", "\x00", "\xff", "ab", "\n", "a\x00", "k\x00ey", "a\x00b\x00", "a\rb", "a secret\x00of any bytes"} {
		if got := Decode([]byte(text)); !bytes.Equal(got, []byte(text)) {
			t.Errorf("%q became %q", text, got)
		}
	}
}
