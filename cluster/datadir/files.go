package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/cluster/syncdir"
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
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return fmt.Errorf("cannot save %s: %w", filepath.Base(path), err)
	}
	defer os.Remove(f.Name()) //nolint:errcheck // the file no longer exists after a successful rename
	_, err = f.Write(b)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("cannot save %s: %w", filepath.Base(path), err)
	}
	return Sync(filepath.Dir(path))
}

// Sync fsyncs a directory.
func Sync(dir string) error {
	if err := syncdir.Sync(dir); err != nil {
		return fmt.Errorf("cannot flush changes to disk: %w", err)
	}
	return nil
}
