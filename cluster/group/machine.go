package group

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Kinds of entries that are the group's own, in the first byte of their
// Extensions. An entry of the machine has none.
const (
	opener byte = 1 // first of a term: when it is applied, all before the term is
	nudge  byte = 2 // makes Raft try again to reach followers
)

// applier is Raft's FSM: it runs the machine, and remembers after which entry the
// state is and under which configuration.
//
// Raft calls ApplyBatch and Restore on one goroutine, and what the fast path has brought is
// applied on another before Raft comes to it. A snapshot for a follower is taken on a
// third (snapshots.Open); mu keeps it between two entries, so position and state are of
// the same moment.
type applier struct {
	group *Group
	queue *applyQueue // nil without a disk

	mu            sync.Mutex // order: applier.mu, then log.mu, proposals.mu
	machine       Machine
	at            position // last entry of the machine, or configuration, that was applied
	configuration Configuration
	raftConfig    raft.Configuration
	catchUp       *slicer // set from a restore until the replica has caught up

	index      atomic.Uint64 // at.index
	catchingUp atomic.Bool   // catchUp != nil
	// publicConfig is configuration for readers that must not wait.
	publicConfig atomic.Pointer[Configuration]
}

// ApplyBatch implements raft.BatchingFSM.
func (a *applier) ApplyBatch(entries []*raft.Log) []any {
	if a.group.holds.await(entries[len(entries)-1].Index) {
		defer a.group.fastPath.recount()
	}
	a.mu.Lock()
	for _, e := range entries {
		a.applyOmitted(e.Index)
		// After an install Raft may repeat what the snapshot held already.
		if e.Index > a.at.index {
			a.apply(e)
			a.yieldDuringCatchUp()
		}
	}
	a.mu.Unlock()
	a.group.log.reached(entries[len(entries)-1].Index)
	return make([]any, len(entries))
}

// advance applies what is committed, before Raft comes to it.
func (a *applier) advance(to uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.at.index < to {
		e, ok := a.group.log.recent(a.at.index + 1)
		if !ok || e.Type != raft.LogCommand {
			return // Raft will come to it
		}
		a.apply(&e)
	}
}

// announcedEntry is the size from which lease holders learn of an entry's commit immediately. Until they do, they
// forward the reads of its keys, and one such reply costs more than the announcement.
const announcedEntry = 256 << 10

func (a *applier) apply(e *raft.Log) {
	g := a.group
	if g.broken.Load() || g.witness.Load() {
		return
	}
	e, err := g.log.reload(e)
	if err != nil {
		g.fail(fmt.Errorf("cannot read a committed Raft log entry: %w", err))
		return
	}
	switch {
	case e.Type == raft.LogConfiguration:
		a.setConfiguration(e.Index, raft.DecodeConfiguration(e.Data))
	case len(e.Extensions) == 0:
		a.machine.Apply(e.Index, e.Term, e.Data)
	}
	a.move(position{e.Index, e.Term})
	switch {
	case e.Type != raft.LogCommand:
	case len(e.Extensions) == 0:
		if g.proposals.applied(e.Data); len(e.Data) >= announcedEntry && g.HasReadLeases() {
			g.Announce()
		}
	case e.Extensions[0] == opener:
		g.leadership.termOpened(e.Term)
	}
}

func (a *applier) position() position {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.at
}

func (a *applier) move(to position) {
	a.at = to
	a.index.Store(to.index)
}

func (a *applier) setConfiguration(index uint64, c raft.Configuration) {
	a.raftConfig = c
	a.configuration = publish(index, c)
	public := a.configuration
	a.publicConfig.Store(&public)
	a.group.setPhase(public)
	if tell := a.group.opts.Events.Members; tell != nil {
		tell(public)
	}
}

func publish(index uint64, c raft.Configuration) Configuration {
	p := Configuration{Index: index}
	for _, s := range c.Servers {
		p.Servers = append(p.Servers, Server{ID: ServerID(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return p
}

// Apply implements raft.FSM; Raft uses ApplyBatch.
func (a *applier) Apply(e *raft.Log) any { return a.ApplyBatch([]*raft.Log{e})[0] }

// Snapshot implements raft.FSM: for files only, since a group in memory never asks Raft for one.
func (a *applier) Snapshot() (raft.FSMSnapshot, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.group.broken.Load() {
		return nil, ErrBroken
	}
	s, err := a.machine.Snapshot()
	if err != nil {
		return nil, err
	}
	a.group.snapshots.marked = a.at
	return persistable{slicedSnapshot{s, a.group}}, nil
}

type persistable struct{ Snapshot }

func (p persistable) Persist(sink raft.SnapshotSink) error {
	if err := writeFramed(sink, p.Snapshot); err != nil {
		return err
	}
	return sink.Close()
}

func (p persistable) Release() { p.Close() }

// Restore implements raft.FSM. What is restored was opened just before, on the
// same goroutine (snapshots.Open).
func (a *applier) Restore(rc io.ReadCloser) error {
	a.mu.Lock()
	err := a.restore(rc, a.group.snapshots.opened)
	a.mu.Unlock()
	if err == nil {
		return nil
	}
	if errors.Is(err, errFrame) && a.group.opts.Disk == nil {
		a.group.opts.Logger.Warn("the resync of this node's replica failed; waiting for the leader to retry", "group", a.group.opts.ID, "server", string(a.group.opts.Local), "error", err)
		return err
	}
	a.group.fail(fmt.Errorf("cannot restore a snapshot: %w", err))
	return err
}

func (a *applier) restore(r io.Reader, meta *raft.SnapshotMeta) error {
	begun := false
	err := readFramed(r, func(r io.Reader) error {
		begun = true
		return a.restoreSliced(r)
	})
	if err != nil {
		if begun && a.group.opts.Disk == nil {
			a.group.witness.Store(true) // before Raft goes on: what has come meanwhile is not applied
		}
		return err
	}
	at := position{meta.Index, meta.Term}
	if a.group.running.Load() {
		if err := a.group.log.installed(at); err != nil {
			return err
		}
	}
	a.move(at)
	a.setConfiguration(meta.ConfigurationIndex, meta.Configuration)
	a.group.witness.Store(false)
	return nil
}
