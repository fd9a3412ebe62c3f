package diskspace

import (
	"crypto/rand"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Free returns the bytes that this user may still write below a directory. They are unknown on a file system
// that reports no size, such as ramfs or a FUSE server without statfs.
func Free(dir string) (bytes int64, known bool) {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil {
		return 0, false
	}
	return available(&s)
}

// available uses Frsize, the unit of the block counts. Bsize is only the preferred size of a transfer.
func available(s *unix.Statfs_t) (bytes int64, known bool) {
	return int64(s.Bavail) * int64(s.Frsize), s.Blocks > 0 //nolint:unconvert // Frsize has another type on other processors
}

// Device returns a number that identifies the file system of a directory until the machine reboots.
func Device(dir string) (device uint64, known bool) {
	var s unix.Stat_t
	err := unix.Stat(dir, &s)
	return uint64(s.Dev), err == nil //nolint:unconvert // likewise
}

// Reserve allocates the first size bytes of a file without changing its length, if the file system can.
func Reserve(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, size), f.Close())
}

// Allocate extends a file to the given size with blocks that no other file can take.
func Allocate(f *os.File, from, size int64) error {
	err := unix.Fallocate(int(f.Fd()), 0, from, size-from)
	if errors.Is(err, errors.ErrUnsupported) {
		_, err = io.CopyN(io.NewOffsetWriter(f, from), rand.Reader, size-from) // zeros could be compressed
	}
	return err
}
