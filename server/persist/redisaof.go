package persist

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/cachedserver/cached/cluster/atrest"
)

// RedisAOF returns the files of an append-only file that Redis wrote, in their order: the parts
// that a manifest in the folder names, or the single file of Redis before version 7
// in dir. None: there is none, or it is cached's own.
func RedisAOF(o AOFOptions, dir string) ([]string, error) {
	l := &AOF{o: o}
	m, there, err := l.readManifest()
	if err != nil {
		return nil, err
	}
	if !there {
		single := filepath.Join(dir, o.Name)
		if info, err := os.Stat(single); err != nil || !info.Mode().IsRegular() {
			return nil, nil
		}
		return []string{single}, nil
	}
	var files []string
	foreign := false
	for _, p := range m.files() {
		files = append(files, l.path(p.name))
		own, err := isOwn(l.path(p.name))
		if err != nil {
			return nil, err
		}
		foreign = foreign || !own
	}
	if !foreign {
		return nil, nil
	}
	return files, nil
}

// isOwn tells whether a file of a log may be one of ours: an increment of ours, or a
// snapshot, which may be anybody's.
func isOwn(path string) (bool, error) {
	if strings.HasSuffix(path, ".rdb") {
		return true, nil
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil // opening the log tells of it
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	var b [atrest.HeaderSize]byte
	n, err := io.ReadFull(f, b[:])
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return false, err
	}
	return strings.HasSuffix(path, ".incr.log") && (atrest.Encrypted(b[:n]) || string(b[:min(n, len(aofMagic))]) == aofMagic[:min(n, len(aofMagic))]), nil
}

// Adopt makes the log forget the files that it began with, which are Redis's: they
// stay in the folder, and the manifest that names them under another name.
func (l *AOF) Adopt() error {
	top := l.nextSeq() - 1
	l.parts = manifest{base: part{seq: top}}
	text, err := os.ReadFile(l.manifestPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return os.WriteFile(l.manifestPath()+".redis", text, 0o644)
}
