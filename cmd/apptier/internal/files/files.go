// Package files keeps pictures where every web server, worker and region reads them: what
// photographers send, and the JPEG files that pages show.
//
// Folder is a directory that all processes share, on one machine or by a network file system. It is
// chosen before rows of the database, since pictures are large, never change, and would be copied to
// each replica; and before the cache, which may lose them. In a cloud an object store takes its place:
// it has the two operations of Store.
package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/internal/atomicfile"
)

// ErrNone: there is no file of that name.
var ErrNone = errors.New("files: not found")

// Store keeps files by name. A file that is there is whole.
type Store interface {
	Put(ctx context.Context, name string, b []byte) error
	Get(ctx context.Context, name string) ([]byte, error) // or ErrNone
}

// Folder is a Store in a directory, which is made when it is first written to.
type Folder string

// Put writes a file, in the place of one that is there.
func (f Folder) Put(_ context.Context, name string, b []byte) error {
	path, err := f.path(name)
	if err == nil {
		err = os.MkdirAll(string(f), 0o700)
	}
	if err == nil {
		err = atomicfile.Write(path, b, atomicfile.Options{TempPattern: ".new-*", NoSync: true})
	}
	if err != nil {
		return fmt.Errorf("files: put %q: %w", name, err)
	}
	return nil
}

// Get reads a file.
func (f Folder) Get(_ context.Context, name string) ([]byte, error) {
	path, err := f.path(name)
	if err != nil {
		return nil, fmt.Errorf("files: get %q: %w", name, err)
	}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNone
	}
	return b, err
}

// path refuses names that lead elsewhere.
func (f Folder) path(name string) (string, error) {
	if name == "" || name[0] == '.' || filepath.Base(name) != name {
		return "", fs.ErrInvalid
	}
	return filepath.Join(string(f), name), nil
}
