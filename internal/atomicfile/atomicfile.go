// Package atomicfile replaces a file by renaming a temporary one, so that readers and crashes see either
// the old contents or the new ones.
//
// It does not use github.com/google/renameio, which does not fsync the directory and is not atomic on Windows.
package atomicfile

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/syncdir"
)

// Options control Write. By default the new file has mode 0600.
type Options struct {
	// TempPattern names the temporary file, as in os.CreateTemp. If it is empty, the name is the path plus ".new".
	// Crashes then leave at most one such file, but the path must have only one writer.
	TempPattern string
	NoSync      bool // skip both fsyncs, so a power failure may leave the file empty
	KeepMode    bool // keep the permissions of an existing file
	KeepOwner   bool // keep the owner of an existing file, if the process is allowed to
}

// CreateError reports that the temporary file could not be created.
type CreateError struct{ error }

// Unwrap returns the cause.
func (e CreateError) Unwrap() error { return e.error }

// Write replaces the file at path with data, and fsyncs the file and its directory. A symbolic link at path
// is replaced, not followed.
func Write(path string, data []byte, o Options) error {
	temp, err := o.createTemp(path)
	if err != nil {
		return CreateError{err}
	}
	if _, err = temp.Write(data); err == nil {
		err = o.copyAttributes(temp, path)
	}
	if err := o.finish(temp, path, err); err != nil || o.NoSync {
		return err
	}
	return syncdir.Sync(filepath.Dir(path))
}

func (o Options) createTemp(path string) (*os.File, error) {
	if o.TempPattern == "" {
		return os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	}
	return os.CreateTemp(filepath.Dir(path), o.TempPattern)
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
	return Options{}.finish(temp, path, writeErr)
}

func (o Options) finish(temp *os.File, path string, err error) error {
	if err == nil && !o.NoSync {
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
