// Package textfile decodes the files that people write. A byte order mark selects UTF-8 or UTF-16.
// Text without one is passed through unchanged.
package textfile

import (
	"bufio"
	"errors"
	"io"
	"os"
	"regexp"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns a reader of the text in UTF-8. Callers can peek at 64 KiB of it.
func NewReader(r io.Reader) *bufio.Reader {
	return bufio.NewReaderSize(transform.NewReader(r, unicode.BOMOverride(transform.Nop)), 1<<16)
}

// Decode returns the text in UTF-8.
func Decode(text []byte) []byte {
	text, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), text) //nolint:errcheck // invalid UTF-16 is replaced
	return text
}

// ReadFile is os.ReadFile followed by Decode.
func ReadFile(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	return Decode(text), err
}

var unsplittable = regexp.MustCompile(`\x00|\S[ \t]*\r[ \t\r]*\S`)

// CheckLines returns an error if decoded text cannot be split into lines at LF. Formats with comments need
// this check, because a comment on the first line would otherwise hide the rest of the file.
func CheckLines(text string) error {
	if unsplittable.MatchString(text) {
		return errors.New("the file contains a zero byte or a line that ends with CR alone; save it as UTF-8 with LF or CRLF line endings")
	}
	return nil
}
