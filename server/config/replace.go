package config

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/cachedserver/cached/internal/atomicfile"
)

// replaceFile writes text beside the file and renames it into place, so that a
// reader or a crash sees the old text or the new one. A symbolic link stays
// one; mode and, where that is allowed, owner are kept.
func replaceFile(path, text string) error {
	path, err := target(path)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, []byte(text), atomicfile.Options{TempPattern: ".cached-rewrite-*", KeepMode: true, KeepOwner: true})
}

func target(path string) (string, error) {
	real, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		return path, nil
	}
	return real, err
}
