// Package dirlist lists files in directories that users name. Unlike [filepath.Glob], it gives
// no special meaning to any character in a path, and it reports a directory that it cannot read.
package dirlist

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Match returns the sorted paths of the entries in dir whose names start with prefix and end
// with suffix. It returns no paths and no error if there is no such directory.
func Match(dir, prefix, suffix string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Clean(dir))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	var paths []string
	for _, entry := range entries {
		if rest, ok := strings.CutPrefix(entry.Name(), prefix); ok && strings.HasSuffix(rest, suffix) {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths, err
}
