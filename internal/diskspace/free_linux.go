package diskspace

import (
	"crypto/rand"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Free is what this user may still write below a folder.
func Free(folder string) (bytes int64, known bool) {
	var s unix.Statfs_t
	if unix.Statfs(folder, &s) != nil {
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true //nolint:unconvert // Bsize has another type on other processors
}

// Allocate extends a file to the given size with blocks that no other file can take.
func Allocate(f *os.File, from, size int64) error {
	err := unix.Fallocate(int(f.Fd()), 0, from, size-from)
	if errors.Is(err, errors.ErrUnsupported) {
		_, err = io.CopyN(io.NewOffsetWriter(f, from), rand.Reader, size-from) // zeros could be compressed
	}
	return err
}
