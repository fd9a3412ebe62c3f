package group

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/errtext"
)

// Seed is the place in the log of an earlier group after which a machine's state is.
type Seed struct{ Term, Index uint64 }

// Finish stops the replica for good and has the machine apply all of its log, committed or
// not: a group that begins with Options.Seed goes on from there. As with ForceConfiguration the caller
// must have established that the earlier group can never have a leader again.
func (g *Group) Finish() (Seed, error) {
	at, err := g.finish()
	return Seed{at.term, at.index}, errors.Join(err, g.Close())
}

func (g *Group) finish() (position, error) {
	g.forcing.Lock()
	defer g.forcing.Unlock()
	if g.closed.Load() || g.broken.Load() {
		return position{}, g.notLeading()
	}
	g.running.Store(false) // requests are refused from here on
	g.leadership.lost()
	if err := g.raft().Shutdown().Error(); err != nil {
		return position{}, fmt.Errorf("cannot stop Raft: %w", err)
	}
	a := &g.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	err := a.applyRest()
	return a.at, err
}

// applyRest applies what is in the log behind the state. It must be called with mu held,
// while Raft is stopped.
func (a *applier) applyRest() error {
	end := a.group.log.tail()
	for i := a.at.index + 1; i <= end.index; i++ {
		var e raft.Log
		if err := a.group.log.getDetached(i, &e); err != nil {
			return err
		}
		if e.Type == raft.LogCommand && len(e.Extensions) == 0 {
			a.machine.Apply(e.Index, e.Term, e.Data)
		}
		a.move(position{e.Index, e.Term})
	}
	if a.at.index == 0 {
		return errors.New("the replica is empty: it has no snapshot and no Raft log entries")
	}
	return nil
}

// applySeed begins a group with what its machine holds. Terms and indexes go on
// from those of the seed, since the machine may have kept some.
func (g *Group) applySeed(s Seed, c raft.Configuration) error {
	if err := g.stable.SetUint64([]byte("CurrentTerm"), s.Term); err != nil {
		return err
	}
	if len(c.Servers) == 0 {
		c = votersOf(g.opts.Local)
	}
	g.applier.startAt(s, c)
	g.snapshots.forced = &raft.SnapshotMeta{Version: 1, ID: nowID, Index: s.Index, Term: s.Term, Configuration: c, ConfigurationIndex: s.Index}
	return g.log.installed(position{s.Index, s.Term})
}

func votersOf(ids ...ServerID) (c raft.Configuration) {
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

// HasSnapshot reports whether the disk has a readable snapshot.
func (d Disk) HasSnapshot() bool {
	metas, err := d.Snapshots.List()
	return err == nil && len(metas) > 0
}

// startAt records that the machine already holds the state at s.
func (a *applier) startAt(s Seed, c raft.Configuration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.move(position{s.Index, s.Term})
	a.setConfiguration(s.Index, c)
}

// Replay brings all that a replica's disk has into a machine, committed or not.
func (d Disk) Replay(m Machine) error { return replayDisk(d, m) }

// ErrIncomplete says that a part of a replica's log or its snapshot is missing.
var ErrIncomplete = errors.New("the Raft log is incomplete")

// Whole checks that a disk has all that a replica kept: a log that begins with its first
// entry or goes on from a snapshot which can be read. It returns the index that it reaches.
func (d Disk) Whole() (last uint64, err error) {
	metas, err := d.Snapshots.List()
	if err != nil {
		return 0, err
	}
	covered := uint64(0)
	if len(metas) > 0 {
		covered = metas[0].Index
		if err := d.readable(metas[0].ID); err != nil {
			return 0, err
		}
	}
	first, err := d.Log.FirstIndex()
	if err != nil {
		return 0, err
	}
	last, err = d.Log.LastIndex()
	if err != nil || last == 0 {
		return covered, err
	}
	if first > covered+1 {
		return 0, errtext.Reword(ErrIncomplete, "Raft log entries %d to %d are missing", covered+1, first-1)
	}
	if term, err := d.Stable.GetUint64([]byte("CurrentTerm")); err != nil || term == 0 {
		return 0, errtext.Reword(ErrIncomplete, "the record of the latest leader election is missing")
	}
	return max(last, covered), nil
}

// readable goes through a snapshot and checks its sums.
func (d Disk) readable(id string) error {
	_, r, err := d.Snapshots.Open(id)
	if err != nil {
		return err
	}
	defer r.Close() //nolint:errcheck // was only read
	return readFramed(r, func(r io.Reader) error {
		_, err := io.Copy(io.Discard, r)
		return err
	})
}
