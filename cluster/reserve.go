package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/internal/atomicfile"
)

// Raft cannot continue without storing its term and vote. A file reserves room for them, and is deleted
// when the disk is full. The WAL refuses entries from then on, until there is room for the file again.

const (
	reserveFile  = "reserve"
	reserveBytes = 256 << 10
	probeBytes   = 4 << 10
)

// keepReserve makes the reserve, anew if there is one: so it tells whether there is room.
func (p *process) keepReserve() error {
	f, err := os.CreateTemp(p.me.Dir(), ".reserve-*")
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, reserveBytes))
	return atomicfile.Finish(f, filepath.Join(p.me.Dir(), reserveFile), err)
}

// probeReserve checks that the disk can allocate and sync a block, by extending the reserve briefly.
func (p *process) probeReserve() error {
	f, err := os.OpenFile(filepath.Join(p.me.Dir(), reserveFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(make([]byte, probeBytes), reserveBytes); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Truncate(reserveBytes), f.Close())
}

// spendReserve makes room for a term or a vote; false: there is no more.
func (p *process) spendReserve() bool {
	return p.me.Dir() != "" && os.Remove(filepath.Join(p.me.Dir(), reserveFile)) == nil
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
