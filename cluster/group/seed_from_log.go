package group

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// SeedFromLog brings what an earlier life of a replica has left on a disk into a machine, all
// of its log, whether it was committed or not, and makes that the first snapshot of a new
// group with one voter: Open finds it on fresh. The earlier group must be dead for good,
// and the caller must have established that no other log is more complete.
//
// It is done when the snapshot is: after a crash before that, fresh is empty as it was.
func SeedFromLog(old Disk, m Machine, fresh Disk, local ServerID) error {
	if err := replayDisk(old, m); err != nil {
		return fmt.Errorf("cannot replay the old Raft log: %w", err)
	}
	return SeedFromMachine(m, fresh, local)
}

// SeedFromMachine writes the machine's state to fresh as the first snapshot of a new group with one voter.
// The snapshot has term 1 and index 1. Given that position as Options.Seed, Open does not reload it.
func SeedFromMachine(m Machine, fresh Disk, local ServerID) error {
	return writeSnapshot(m, fresh, Seed{Term: 1, Index: 1}, votersOf(local))
}

// WriteSeed gives a disk without a snapshot the machine's state, which must be that of the given position.
// It keeps the log and the vote.
func (d Disk) WriteSeed(m Machine, at Seed, voters []ServerID) error {
	if term, _ := d.Stable.GetUint64(keyCurrentTerm); term < at.Term { //nolint:errcheck // it fails if no term was set
		if err := d.Stable.SetUint64(keyCurrentTerm, at.Term); err != nil {
			return err
		}
	}
	return writeSnapshot(m, d, at, votersOf(voters...))
}

func writeSnapshot(m Machine, fresh Disk, at Seed, c raft.Configuration) error {
	s, err := m.Snapshot()
	if err != nil {
		return fmt.Errorf("cannot take the initial snapshot of the new replica: %w", err)
	}
	defer s.Close()
	sink, err := fresh.Snapshots.Create(1, at.Index, at.Term, c, at.Index, nil)
	if err == nil {
		if err = (persistable{s}).Persist(sink); err != nil {
			err = errors.Join(err, sink.Cancel())
		}
	}
	if err != nil {
		return fmt.Errorf("cannot write the first snapshot: %w", err)
	}
	return nil
}

// replayDisk runs a snapshot and the log behind it.
func replayDisk(old Disk, m Machine) error {
	at, err := restoreNewest(old.Snapshots, m)
	if err != nil {
		return err
	}
	next, last, err := following(old.Log, at)
	if err != nil {
		return err
	}
	for ; next != 0 && next <= last; next++ {
		var e raft.Log
		if err := old.Log.GetLog(next, &e); err != nil {
			return err
		}
		if e.Type == raft.LogCommand && len(e.Extensions) == 0 {
			m.Apply(e.Index, e.Term, e.Data)
		}
	}
	return nil
}

// restoreNewest restores the newest snapshot, if there is one, and tells its position.
func restoreNewest(from raft.SnapshotStore, m Machine) (at position, err error) {
	metas, err := from.List()
	if err != nil || len(metas) == 0 {
		return at, err
	}
	meta, r, err := from.Open(metas[0].ID)
	if err != nil {
		return at, err
	}
	defer r.Close()
	at = position{meta.Index, meta.Term}
	return at, readFramed(r, func(r io.Reader) error { return m.Restore(r) })
}

// following is the part of a log that goes on from a position; next is 0 if none does.
func following(log raft.LogStore, at position) (next, last uint64, err error) {
	first, err := log.FirstIndex()
	if err != nil {
		return 0, 0, err
	}
	if last, err = log.LastIndex(); err != nil || last <= at.index {
		return 0, 0, err
	}
	if first > at.index+1 {
		return 0, 0, nil // what stands between is gone: the rest is of no use
	}
	if at.index > 0 && first <= at.index {
		var e raft.Log
		if err := log.GetLog(at.index, &e); err != nil || e.Term != at.term {
			return 0, 0, err // it was to be emptied when the snapshot came
		}
	}
	return at.index + 1, last, nil
}

// End tells what a replica's disk ends with.
func (d Disk) End() (term, index uint64, err error) {
	metas, err := d.Snapshots.List()
	if err != nil {
		return 0, 0, err
	}
	var at position
	if len(metas) > 0 {
		at = position{metas[0].Index, metas[0].Term}
	}
	next, last, err := following(d.Log, at)
	if err != nil || next == 0 {
		return at.term, at.index, err
	}
	var e raft.Log
	if err := d.Log.GetLog(last, &e); err != nil {
		return 0, 0, err
	}
	return e.Term, last, nil
}
