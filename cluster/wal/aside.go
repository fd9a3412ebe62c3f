package wal

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// MoveAside moves a closed replica's entries and snapshots to a separate WAL in dir, which must be
// on the same file system. It can be retried after an error.
func (w *WAL) MoveAside(k Key, dir string) error {
	aside, err := Open(Options{Dir: dir, FS: w.opts.FS, Sync: Never, Logger: w.opts.Logger, Keys: w.opts.Keys})
	if err != nil {
		return err
	}
	err = errors.Join(copyEntries(aside.Store(k), w.Store(k)), aside.SetSync(Always), aside.Close())
	if err == nil {
		err = moveFiles(w.opts.FS, aside.snapshotDir(k), w.snapshotDir(k))
	}
	if err != nil {
		return err
	}
	return w.Drop(k)
}

// copyEntries appends the entries of from that follow the last entry of to.
func copyEntries(to, from *Store) error {
	first, errFirst := from.FirstIndex()
	last, errLast := from.LastIndex()
	copied, errCopied := to.LastIndex()
	err := errors.Join(errFirst, errLast, errCopied)
	for i := max(first, copied+1); i <= last && err == nil; i++ {
		var entry raft.Log
		if err = from.GetLog(i, &entry); err == nil {
			err = to.StoreLog(&entry)
		}
	}
	return err
}

// moveFiles moves all files between two directories. The source may be missing.
func moveFiles(fs FS, to, from string) error {
	names, err := fs.ReadDir(from)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err = errors.Join(err, fs.MkdirAll(to)); err != nil {
		return err
	}
	for _, name := range names {
		if err := fs.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return errors.Join(fs.SyncDir(to), fs.SyncDir(filepath.Dir(to)))
}
