package metagroup

import (
	"errors"
	"os"
	"syscall"

	"github.com/cachedserver/cached/cluster/datadir"
)

// TidyMeta removes metadata that was moved aside: the cluster has filled this node since.
func (t *Replica) TidyMeta() {
	if t.tidied {
		return
	}
	for _, path := range t.me.Moved() {
		if err := os.RemoveAll(path); err != nil {
			t.log.Warn("cannot delete an old copy of the cluster metadata that this node no longer needs", "file", path, "error", err)
		}
	}
	t.tidied = true
}

// Renew rewrites the group's log and snapshots with the first encryption key, and returns the outcome of each.
func (t *Replica) Renew() []error {
	if t.group.Load() == nil || t.store == nil {
		return nil
	}
	logErr := t.store.Renew()
	snapshots, err := datadir.OpenMetaSnapshots(t.me.Dir(), t.options.Keys)
	if err == nil {
		err = snapshots.Renew()
	}
	return []error{logErr, err}
}

// reservedStore is a meta store that has a reserve.
type reservedStore struct {
	*datadir.MetaStore
	spend func() bool
}

// Set keeps a value, in the reserve's place if there is no other.
func (s reservedStore) Set(key, val []byte) error {
	err := s.MetaStore.Set(key, val)
	if errors.Is(err, syscall.ENOSPC) && s.spend() {
		err = s.MetaStore.Set(key, val)
	}
	return err
}

// SetUint64 keeps a number so.
func (s reservedStore) SetUint64(key []byte, val uint64) error {
	err := s.MetaStore.SetUint64(key, val)
	if errors.Is(err, syscall.ENOSPC) && s.spend() {
		err = s.MetaStore.SetUint64(key, val)
	}
	return err
}
