package sim

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/cachedserver/cached/internal/textfile"
)

// text reads a file as UTF-8, compressed or not.
func text(r io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReader(r)
	head, _ := in.Peek(4) //nolint:errcheck // a shorter file is none of these, and reading it tells of faults
	switch {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		z, err := gzip.NewReader(in)
		if err != nil {
			return nil, fmt.Errorf("the file is truncated or corrupt: %w", err)
		}
		return text(z)
	case bytes.HasPrefix(head, []byte("PK\x03\x04")):
		return nil, errors.New("the file is a workbook or a zip archive: save the sheet as CSV, or unpack the archive")
	case bytes.HasPrefix(head, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		return nil, errors.New("zstd compression is not supported: decompress the file, or use gzip")
	}
	return textfile.NewReader(in), nil
}
