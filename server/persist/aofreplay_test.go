package persist

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
)

// Recovery truncates a torn file, so a read error must never count as one.
func TestReadErrorIsNoTornLog(t *testing.T) {
	file := aofMagic + strings.Repeat("\x00", 2*recordHeader)
	for readable := range len(file) {
		in := io.MultiReader(strings.NewReader(file[:readable]), iotest.ErrReader(syscall.EIO))
		r := records{in: bufio.NewReader(in), size: int64(len(file))}
		err := r.magic()
		if err == nil {
			err = r.next(nil)
		}
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("an I/O error after %d bytes was reported as %v", readable, err)
		}
	}
}
