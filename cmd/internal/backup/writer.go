package backup

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// Writer keeps the files of a backup. None but the owner may read them, for they hold all data.
type Writer interface {
	// Create returns an empty file that is to become one of the backup.
	Create(name string) (*os.File, error)
	// Keep makes a file part of the backup, and closes it.
	Keep(f *os.File, as File) error
	// Finish writes the manifest, with which the backup is whole.
	Finish(m *Manifest) error
	// Close takes away what is not whole. It does nothing behind Finish.
	Close() error
}

// directory is a backup in a directory, which has another name until it is whole.
type directory struct {
	path, partial string
}

// NewDirectory returns the writer of a backup in a directory that does not exist yet.
func NewDirectory(path string) (Writer, error) {
	path = filepath.Clean(path)
	if _, err := os.Lstat(path); err == nil {
		return nil, fmt.Errorf("%s already exists: specify a new directory, such as %s", path, filepath.Join(path, time.Now().Format("2006-01-02T15-04-05")))
	}
	partial, err := os.MkdirTemp(filepath.Dir(path), filepath.Base(path)+".partial-") // for its owner alone
	if err != nil {
		return nil, fmt.Errorf("cannot create the backup directory: %w", err)
	}
	return &directory{path, partial}, nil
}

func (d *directory) Create(name string) (*os.File, error) {
	return os.OpenFile(filepath.Join(d.partial, name), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
}

func (d *directory) Keep(f *os.File, _ File) error { return errtext.Join(f.Sync(), f.Close()) }

func (d *directory) Finish(m *Manifest) error {
	f, err := d.Create(manifestName)
	if err != nil {
		return err
	}
	_, err = f.Write(m.text())
	if err = errtext.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := syncDirectory(d.partial); err != nil {
		return err
	}
	if err := os.Rename(d.partial, d.path); err != nil {
		return err
	}
	d.partial = ""
	return syncDirectory(filepath.Dir(d.path))
}

func (d *directory) Close() error {
	if d.partial == "" {
		return nil
	}
	return os.RemoveAll(d.partial)
}

// syncDirectory makes names last.
func syncDirectory(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errtext.Join(d.Sync(), d.Close())
}

func (m *Manifest) text() []byte {
	b, _ := json.MarshalIndent(m, "", "  ") //nolint:errcheck // plain fields only
	return append(b, '\n')
}

// stream is a backup as a tar stream. A partition is kept in a file without a name until it is
// whole: it may have to be copied again, and what was written cannot be taken back.
type stream struct {
	mu  sync.Mutex // one file is written at a time
	out *tar.Writer
}

// NewStream returns the writer of a backup that goes to out.
func NewStream(out io.Writer) Writer { return &stream{out: tar.NewWriter(out)} }

func (s *stream) Create(string) (*os.File, error) { return scratch() }

// scratch is a file that is gone when it is closed.
func scratch() (*os.File, error) {
	f, err := os.CreateTemp("", "cached-backup-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary file for the backup data: %w. Set TMPDIR to use another directory", err)
	}
	return f, os.Remove(f.Name())
}

func (s *stream) Keep(f *os.File, as File) error {
	defer f.Close()
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.put(as.Name, as.Bytes, f)
}

func (s *stream) put(name string, size int64, text io.Reader) error {
	if err := s.out.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size, ModTime: time.Now()}); err != nil {
		return err
	}
	_, err := io.Copy(s.out, text)
	return err
}

func (s *stream) Finish(m *Manifest) error {
	b := m.text()
	if err := s.put(manifestName, int64(len(b)), bytes.NewReader(b)); err != nil {
		return err
	}
	return s.out.Close()
}

func (s *stream) Close() error { return nil }

// summed is a file whose length and sum are known.
type summed struct {
	*os.File
	sum   hash.Hash
	bytes int64
}

func newSummed(f *os.File) *summed { return &summed{File: f, sum: sha256.New()} }

// Write writes on.
func (s *summed) Write(b []byte) (int, error) {
	n, err := s.File.Write(b)
	s.sum.Write(b[:n]) //nolint:errcheck // never fails
	s.bytes += int64(n)
	return n, err
}

func (s *summed) hex() string { return hex.EncodeToString(s.sum.Sum(nil)) }
