package datadir

import (
	"fmt"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/syncdir"
	"github.com/cachedserver/cached/internal/atomicfile"
)

// Names within a data directory.
const (
	IdentityFile = "node.json"
	MetaFile     = "meta.db"
	PeersFile    = "peers.json"
	ProgressFile = "written.json"
	WALDir       = "wal"
)

// WriteFile replaces a file atomically, and fsyncs it and its directory.
func WriteFile(path string, b []byte) error {
	if err := atomicfile.Write(path, b, atomicfile.Options{TempPattern: ".new-*"}); err != nil {
		return fmt.Errorf("cannot save %s: %w", filepath.Base(path), err)
	}
	return nil
}

// Sync fsyncs a directory.
func Sync(dir string) error {
	if err := syncdir.Sync(dir); err != nil {
		return fmt.Errorf("cannot flush changes to disk: %w", err)
	}
	return nil
}
