package datadir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/syncdir"
	"github.com/cachedserver/cached/internal/atomicfile"
	"github.com/cachedserver/cached/internal/diskspace"
)

// Names within a data directory.
const (
	IdentityFile = "node.json"
	MetaFile     = "meta.db"
	PeersFile    = "peers.json"
	ProgressFile = "written.json"
	WALDir       = "wal"
)

// WriteFile replaces a file atomically, and fsyncs it and its directory. On a full disk, it overwrites a small file
// in place, so that the node can start.
func WriteFile(path string, b []byte) error {
	err := atomicfile.Write(path, b, atomicfile.Options{TempPattern: ".new-*"})
	if diskspace.Full(err) && overwrite(path, b) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot save %s: %w", filepath.Base(path), err)
	}
	return nil
}

// pageSize is the most that a write changes completely or not at all, if the process dies or the disk is full.
const pageSize = 4096

// overwrite replaces the text of an existing file within its first page, and reports whether it has succeeded.
func overwrite(path string, text []byte) bool {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // Sync reports write errors
	info, err := f.Stat()
	if err != nil || info.Size() > pageSize || len(text) > pageSize {
		return false
	}

	// Spaces keep the file valid until it is truncated.
	_, err = f.Write(fmt.Appendf(nil, "%s%*s", text, max(int(info.Size())-len(text), 0), ""))
	return err == nil && f.Truncate(int64(len(text))) == nil && f.Sync() == nil
}

// Sync fsyncs a directory.
func Sync(dir string) error {
	if err := syncdir.Sync(dir); err != nil {
		return fmt.Errorf("cannot flush changes to disk: %w", err)
	}
	return nil
}
