package wal

import (
	"io"
	"os"

	"github.com/cachedserver/cached/cluster/syncdir"
	"github.com/cachedserver/cached/internal/writeback"
)

// FS is what the log and the snapshots use of a file system. Package simdisk has one that
// fails when it is told to, and that forgets what was not synced.
type FS interface {
	OpenFile(name string, flag int) (File, error)
	ReadDir(dir string) (names []string, err error) // sorted
	MkdirAll(dir string) error
	Rename(from, to string) error
	Remove(name string) error
	RemoveAll(dir string) error
	SyncDir(dir string) error // makes names in a directory last
}

// File is an open file.
type File interface {
	io.Reader
	io.ReaderAt
	io.Writer
	io.WriterAt
	io.Closer
	Truncate(size int64) error
	Size() (int64, error)
	Sync() error // makes bytes and length last
}

// system is the operating system's file system.
type system struct{}

type systemFile struct{ *os.File }

func (system) OpenFile(name string, flag int) (File, error) {
	f, err := os.OpenFile(name, flag, 0o600)
	if err != nil {
		return nil, err
	}
	return systemFile{f}, nil
}

func (system) ReadDir(dir string) ([]string, error) {
	all, err := os.ReadDir(dir)
	names := make([]string, len(all))
	for i, e := range all {
		names[i] = e.Name()
	}
	return names, err
}

func (system) MkdirAll(dir string) error    { return os.MkdirAll(dir, 0o700) }
func (system) Rename(from, to string) error { return os.Rename(from, to) }
func (system) Remove(name string) error     { return os.Remove(name) }
func (system) RemoveAll(dir string) error   { return os.RemoveAll(dir) }
func (system) SyncDir(dir string) error     { return syncdir.Sync(dir) }

func (f systemFile) Sync() error { return writeback.Sync(f.File) }

func (f systemFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
