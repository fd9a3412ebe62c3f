package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// AsideSuffix is appended to the name of a file that was moved aside. Older copies also have a
// number: wal.was, wal.was.2, and so on.
const AsideSuffix = ".was"

// maxAside limits the number of copies of one file.
const maxAside = 5

var errTooManyAside = errors.New("too many old copies")

// MoveAside renames a file or directory by appending AsideSuffix, and returns the new path.
// If path does not exist, earlier copies keep their names.
func MoveAside(path string) (to string, err error) {
	if _, err := os.Lstat(path); err != nil {
		return "", err
	}
	to = path + AsideSuffix
	if err := FreeName(to); err != nil {
		return "", err
	}
	if err := os.Rename(path, to); err != nil {
		return "", fmt.Errorf("cannot set aside an unusable file: %w", err)
	}
	return to, nil
}

// FreeName makes name available. If a file has that name, it is renamed with the next free number.
func FreeName(name string) error {
	if _, err := os.Lstat(name); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for i := 2; i <= maxAside; i++ {
		next := name + "." + strconv.Itoa(i)
		if _, err := os.Lstat(next); !errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err := os.Rename(name, next); err != nil {
			return fmt.Errorf("cannot set aside an unusable file: %w", err)
		}
		return nil
	}
	return fmt.Errorf("cannot move the unusable %s aside: %w (the limit is %d). Delete one of %s* and restart the node",
		strings.TrimSuffix(name, AsideSuffix), errTooManyAside, maxAside, filepath.Base(name))
}
