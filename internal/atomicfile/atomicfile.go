// Package atomicfile replaces a file by renaming a temporary one, so that readers and crashes see either
// the old contents or the new ones.
package atomicfile

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/syncdir"
)

// Options control Write. By default the new file has mode 0600.
type Options struct {
	TempPattern string // names the temporary file, as in os.CreateTemp
	KeepMode    bool   // keep the permissions of an existing file
	KeepOwner   bool   // keep the owner of an existing file, if the process is allowed to
}

// CreateError reports that the temporary file could not be created.
type CreateError struct{ error }

// Unwrap returns the cause.
func (e CreateError) Unwrap() error { return e.error }

// Write replaces the file at path with data, and fsyncs the file and its directory. A symbolic link at path
// is replaced, not followed.
func Write(path string, data []byte, o Options) error {
	temp, err := os.CreateTemp(filepath.Dir(path), o.TempPattern)
	if err != nil {
		return CreateError{err}
	}
	if _, err = temp.Write(data); err == nil {
		err = o.copyAttributes(temp, path)
	}
	if err := Finish(temp, path, err); err != nil {
		return err
	}
	return syncdir.Sync(filepath.Dir(path))
}

func (o Options) copyAttributes(temp *os.File, path string) error {
	if old, err := os.Stat(path); err == nil {
		if o.KeepOwner {
			keepOwner(temp, old)
		}
		if o.KeepMode {
			return temp.Chmod(old.Mode().Perm())
		}
	}
	return nil
}

// Finish fsyncs and closes temp, and renames it to path. It does not fsync the directory.
// If writeErr is not nil or a step fails, Finish removes temp and returns the error.
func Finish(temp *os.File, path string, writeErr error) error {
	err := writeErr
	if err == nil {
		err = temp.Sync()
	}
	if err = errors.Join(err, temp.Close()); err == nil {
		err = os.Rename(temp.Name(), path)
	}
	if err != nil {
		_ = os.Remove(temp.Name()) // the first error explains the failure
	}
	return err
}
