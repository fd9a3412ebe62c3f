package backup

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/cachedserver/cached/cluster/remedy"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/server/rdb"
)

// Backup is one that was written before.
type Backup struct {
	Manifest *Manifest
	Shared   backup.Shared

	open  func(name string) (io.ReadCloser, error)
	close func() error
}

// Open finds a backup: a directory, a file with a tar stream, or such a stream. Of a stream that
// cannot be read twice a copy is kept in a temporary file until Close.
func Open(name string, in io.Reader) (*Backup, error) {
	b, err := find(name, in)
	if err != nil {
		return nil, err
	}
	text, err := b.read(manifestName)
	if errors.Is(err, os.ErrNotExist) {
		if name == "-" {
			name = "the input"
		}
		err = fmt.Errorf("%s is not a complete backup: the file %s is missing", name, manifestName)
	}
	if err == nil {
		b.Manifest, err = readManifest(text)
	}
	if err != nil {
		return nil, errtext.Join(err, b.Close())
	}
	return b, nil
}

// Close lets go of the files.
func (b *Backup) Close() error { return b.close() }

func find(name string, in io.Reader) (*Backup, error) {
	if name == "-" {
		return fromStream(in)
	}
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return &Backup{
			open:  func(file string) (io.ReadCloser, error) { return os.Open(filepath.Join(name, file)) },
			close: func() error { return nil },
		}, nil
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	return fromTar(f, info.Size())
}

// fromStream reads a stream from standard input, which may be a file.
func fromStream(in io.Reader) (*Backup, error) {
	if f, ok := in.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return fromTar(f, info.Size())
		}
	}
	f, err := scratch()
	if err != nil {
		return nil, err
	}
	size, err := io.Copy(f, in)
	if err != nil {
		return nil, errtext.Join(fmt.Errorf("cannot copy the piped backup to a temporary file: %w. Set TMPDIR to use another directory", err), f.Close())
	}
	return fromTar(f, size)
}

// part is where a file lies in a stream.
type part struct{ at, size int64 }

// fromTar finds the files in a tar stream, whatever directory they are in.
func fromTar(f *os.File, size int64) (*Backup, error) {
	parts := map[string]part{}
	all := io.NewSectionReader(f, 0, size)
	in := tar.NewReader(all)
	for {
		h, err := in.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, errtext.Join(notTar(f, err), f.Close())
		}
		at, _ := all.Seek(0, io.SeekCurrent) //nolint:errcheck // it only tells where we are
		if h.Typeflag == tar.TypeReg {
			parts[path.Base(h.Name)] = part{at, h.Size}
		}
	}
	return &Backup{
		open: func(name string) (io.ReadCloser, error) {
			p, there := parts[name]
			if !there {
				return nil, &os.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
			}
			return io.NopCloser(io.NewSectionReader(f, p.at, p.size)), nil
		},
		close: f.Close,
	}, nil
}

// notTar says what a file is that is no backup.
func notTar(f *os.File, err error) error {
	var head [6]byte
	f.ReadAt(head[:], 0) //nolint:errcheck // what is missing is zero
	for magic, what := range map[string]error{
		"\x28\xb5\x2f\xfd": errCompressed("zstd"),
		"\x1f\x8b":         errCompressed("gzip"),
		"\xfd7zXZ":         errCompressed("xz"),
		"REDIS":            errors.New("is an RDB snapshot: load it with cached import-rdb"),
		"{":                errors.New("is a JSON file: specify the backup's directory or its tar file"),
		"VALKEY":           errors.New("is an RDB snapshot: load it with cached import-rdb"),
	} {
		if bytes.HasPrefix(head[:], []byte(magic)) {
			return fmt.Errorf("the input %w", what)
		}
	}
	return damaged("the archive is truncated or is not a tar stream (%v)", err)
}

func errCompressed(tool string) error {
	return remedy.Errorf("is compressed: decompress it with %s -dc FILE | %s", tool, remedy.Cached("restore", "-"))
}

// read returns a small file.
func (b *Backup) read(name string) ([]byte, error) {
	in, err := b.open(name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return io.ReadAll(in)
}

// checked is a file of a backup whose sum is taken as it is read.
type checked struct {
	io.Reader
	io.Closer
	file File
	sum  interface{ Sum([]byte) []byte }
	n    *counter
}

type counter struct{ bytes int64 }

func (c *counter) Write(b []byte) (int, error) {
	c.bytes += int64(len(b))
	return len(b), nil
}

func (b *Backup) openChecked(file File) (*checked, error) {
	in, err := b.open(file.Name)
	if errors.Is(err, os.ErrNotExist) {
		return nil, damaged("%s is missing", file.Name)
	}
	if err != nil {
		return nil, err
	}
	sum, n := sha256.New(), &counter{}
	return &checked{io.TeeReader(in, io.MultiWriter(sum, n)), in, file, sum, n}, nil
}

// verdict reads what is left, and tells whether the file is what the manifest says.
func (c *checked) verdict() error {
	if _, err := io.Copy(io.Discard, c); err != nil {
		return err
	}
	switch {
	case c.n.bytes != c.file.Bytes:
		return damaged("%s has %d bytes, expected %d", c.file.Name, c.n.bytes, c.file.Bytes)
	case hex.EncodeToString(c.sum.Sum(nil)) != c.file.SHA256:
		return damaged("checksum mismatch in %s", c.file.Name)
	}
	return nil
}

// Check reads the whole backup, and tells what is wrong with it. seen is called for each key that
// has not expired; nil: nobody wants to know.
func (b *Backup) Check(p *Progress, seen func(e *rdb.Entry) error) error {
	p.Parts.Store(int64(b.Manifest.Partitions))
	p.Begun.Store(int64(b.Manifest.Partitions))
	p.Total.Store(b.Manifest.Keys)
	for _, file := range b.Manifest.Files {
		if file.Partition == nil {
			if err := b.checkShared(file); err != nil {
				return err
			}
			continue
		}
		if err := b.checkKeys(file, p, seen); err != nil {
			return err
		}
		p.Done.Add(1)
	}
	return nil
}

func (b *Backup) checkKeys(file File, p *Progress, seen func(e *rdb.Entry) error) error {
	in, err := b.openChecked(file)
	if err != nil {
		return err
	}
	defer in.Close()
	keys, now := int64(0), time.Now().UnixMilli()
	rd, err := rdb.NewReader(in, rdb.Limits{})
	for err == nil {
		var e *rdb.Entry
		if e, err = rd.Next(); err != nil || e.Function != nil {
			continue
		}
		keys++
		p.Keys.Add(1)
		if seen != nil && (e.ExpireAt == 0 || e.ExpireAt > now) {
			if err := seen(e); err != nil {
				return err
			}
		}
		err = rd.Skip()
	}
	if wrong := in.verdict(); wrong != nil {
		return wrong
	}
	if err != io.EOF {
		return damaged("cannot parse %s: %v", file.Name, err)
	}
	if keys != file.Keys {
		return damaged("%s has %d keys, expected %d", file.Name, keys, file.Keys)
	}
	return nil
}

func (b *Backup) checkShared(file File) error {
	in, err := b.openChecked(file)
	if err != nil {
		return err
	}
	defer in.Close()
	text, err := io.ReadAll(in)
	if err == nil {
		err = in.verdict()
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, &b.Shared); err != nil {
		return damaged("cannot parse %s: %v", file.Name, err)
	}
	return nil
}
