package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/cachedserver/cached/cluster/alarm"
	"github.com/cachedserver/cached/cluster/datadir"
)

// A disk that takes nothing more, being full, harms one node: the others have a
// majority. So while it is so the node leads nothing and is not ready, and its log and
// cached status say why. It goes on by itself once there is room.
//
// Terms and votes are another matter: Raft ends the process rather than go on without
// having kept them. Room for them is kept in a file that is deleted when it is needed;
// entries are refused from then on, until there is room for the file again.

const (
	reserveFile  = "reserve"
	reserveBytes = 256 << 10

	watchDiskEvery = time.Second
)

// watchDiskLoop is a loop.
func (n *Node) watchDiskLoop() {
	for n.ctx.Err() == nil {
		n.watchDisk()
		n.noteWritten()
		n.sleepOrStop(alarm.UntilNext(watchDiskEvery))
	}
}

// watchDisk takes in whether the disk can be written.
func (n *Node) watchDisk() {
	if n.me.Dir() == "" {
		return
	}
	was, now := n.diskFault(), ""
	if n.wal != nil && n.wal.Fault() != nil || was != "" || !n.hasReserve() {
		if err := n.keepReserve(); err != nil {
			now = err.Error()
		} else if n.wal != nil {
			n.wal.Mend()
		}
	}
	if n.wal != nil && n.wal.Fault() != nil {
		now = n.wal.Fault().Error()
	}
	n.fault.Store(&now)
	switch {
	case now != "" && was == "":
		n.log.Error("cannot write to disk; this node will not act as a leader until writes succeed. Check the disk for errors and free space", "err", now)
	case now == "" && was != "":
		n.log.Info("disk writes are succeeding again")
	default:
		return
	}
	n.applyMayLead()
}

// diskFault is why the disk cannot be written, as far as is known; "": it can.
func (n *Node) diskFault() string {
	if fault := n.fault.Load(); fault != nil {
		return *fault
	}
	return ""
}

func (n *Node) hasReserve() bool {
	_, err := os.Stat(filepath.Join(n.me.Dir(), reserveFile))
	return err == nil
}

// keepReserve makes the reserve, anew if there is one: so it tells whether there is room.
func (n *Node) keepReserve() error {
	f, err := os.CreateTemp(n.me.Dir(), ".reserve-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // gone already when all went well
	_, err = f.Write(make([]byte, reserveBytes))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), filepath.Join(n.me.Dir(), reserveFile))
}

// spendReserve makes room for a term or a vote; false: there is no more.
func (n *Node) spendReserve() bool {
	return n.me.Dir() != "" && os.Remove(filepath.Join(n.me.Dir(), reserveFile)) == nil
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
