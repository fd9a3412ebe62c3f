package datadir

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cachedserver/cached/cluster/atrest"
)

// errRefused classifies a system error that a library has reduced to text.
var errRefused = errors.New("refused by the system")

// Refused reports whether err comes from the system, such as a full disk, a missing permission or an I/O error.
func Refused(err error) bool {
	var errno syscall.Errno
	return errors.As(err, &errno) && errno != syscall.ENOENT || errors.Is(err, errRefused) || errors.Is(err, errInUse)
}

// Damaged reports whether err means that a file is missing or has the wrong content. Only such an error justifies
// moving a file aside. A refusal or a missing encryption key says nothing about the content.
func Damaged(err error) bool { return err != nil && !Refused(err) && !errors.Is(err, atrest.ErrKey) }

// readFiles reads all regular files at or below path, and returns the first refusal.
func readFiles(path string) error {
	return filepath.WalkDir(path, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return ignoreNotExist(err)
		}
		f, err := os.Open(path)
		if err != nil {
			return ignoreNotExist(err)
		}
		_, err = io.Copy(io.Discard, f)
		return errors.Join(err, f.Close())
	})
}
