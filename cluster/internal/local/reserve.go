package local

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/internal/atomicfile"
	"github.com/cachedserver/cached/internal/writeback"
)

// Raft cannot continue without storing its term and vote. A file reserves room for them, and is deleted
// when the disk is full. The WAL refuses entries from then on, until there is room for the file again.

const (
	reserveFile  = "reserve"
	reserveBytes = 256 << 10
	probeBytes   = 4 << 10
)

// KeepReserve makes the reserve, anew if there is one: so it tells whether there is room.
func (p *Process) KeepReserve() error {
	f, err := os.CreateTemp(p.me.Dir(), ".reserve-*")
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, reserveBytes))
	return atomicfile.Finish(f, filepath.Join(p.me.Dir(), reserveFile), err)
}

// ProbeReserve checks that the disk can allocate and sync a block, by extending the reserve briefly.
func (p *Process) ProbeReserve() error {
	f, err := os.OpenFile(filepath.Join(p.me.Dir(), reserveFile), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(make([]byte, probeBytes), reserveBytes); err == nil {
		err = writeback.Sync(f)
	}
	return errors.Join(err, f.Truncate(reserveBytes), f.Close())
}

// SpendReserve makes room for a term or a vote; false: there is no more.
func (p *Process) SpendReserve() bool {
	return p.me.Dir() != "" && os.Remove(filepath.Join(p.me.Dir(), reserveFile)) == nil
}
