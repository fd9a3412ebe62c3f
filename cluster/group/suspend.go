package group

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/bufpool"
)

// Suspended is the Raft state of a stopped in-memory replica. Together with the contents of its
// machine, it lets the replica resume under the same identity (Options.Resume).
//
// A state must be resumed at most once. A replica that resumed it again would have forgotten
// the votes and acknowledgements that it gave in between.
type Suspended struct {
	head    suspendedHead
	entries []*raft.Log // includes applied entries, so that lagging followers need no resync
	group   *Group      // nil if the state was read from a file
}

// suspendedHead is the part of Suspended that is stored as JSON.
type suspendedHead struct {
	Term               uint64             `json:"term"`
	VoteTerm           uint64             `json:"vote_term"`
	Vote               []byte             `json:"vote"`
	AppliedIndex       uint64             `json:"applied_index"`
	AppliedTerm        uint64             `json:"applied_term"`
	AnchorIndex        uint64             `json:"anchor_index"`
	AnchorTerm         uint64             `json:"anchor_term"`
	Configuration      raft.Configuration `json:"configuration"`
	ConfigurationIndex uint64             `json:"configuration_index"`
	Witness            bool               `json:"witness"`
	Entries            int                `json:"entries"`
}

func (h *suspendedHead) hasMachineState() bool { return h.AppliedIndex > 0 && !h.Witness }

// Suspend closes an in-memory replica and returns its final state. It returns nil if the
// replica is already closed.
func (g *Group) Suspend() (s *Suspended, err error) {
	err = g.stop(func() { s = g.capture() })
	return s, err
}

// capture copies the state of a replica whose goroutines have all stopped.
func (g *Group) capture() *Suspended {
	a, l := &g.applier, g.log
	s := &Suspended{group: g}
	h := &s.head
	// The in-memory store fails only for a key that was never set.
	h.Term, _ = g.stable.GetUint64(keyCurrentTerm)
	h.VoteTerm, _ = g.stable.GetUint64(keyLastVoteTerm)
	h.Vote, _ = g.stable.Get(keyLastVoteCand)

	a.mu.Lock()
	defer a.mu.Unlock()
	if h.Witness = g.witness.Load(); h.Witness {
		// A witness needs only the end of its log and the latest configuration, to vote.
		end := l.tail()
		h.AppliedIndex, h.AppliedTerm, h.AnchorIndex, h.AnchorTerm = end.index, end.term, end.index, end.term
		h.Configuration, h.ConfigurationIndex = g.raft().GetConfiguration().Configuration(), max(a.configuration.Index, l.lastConfiguration())
		return s
	}
	h.AppliedIndex, h.AppliedTerm = a.at.index, a.at.term
	h.Configuration, h.ConfigurationIndex = a.raftConfig, a.configuration.Index

	l.mu.RLock()
	defer l.mu.RUnlock()
	h.AnchorIndex, h.AnchorTerm, h.Entries = l.anchor.index, l.anchor.term, l.entries.n
	for i := range l.entries.n {
		e := *l.entries.at(i)
		bufpool.Detach(e.Data)
		s.entries = append(s.entries, &e)
	}
	return s
}

// resume installs a suspended state before Raft starts. The machine already holds its part.
func (g *Group) resume(s *Suspended) error {
	h, a := &s.head, &g.applier
	if h.Witness && g.opts.Disk != nil {
		return errors.New("a partition was saved before it had finished resyncing")
	}
	err := g.stable.SetUint64(keyCurrentTerm, h.Term)
	if h.Vote != nil {
		err = errors.Join(err, g.stable.SetUint64(keyLastVoteTerm, h.VoteTerm), g.stable.Set(keyLastVoteCand, h.Vote))
	}
	if err != nil {
		return err
	}
	g.witness.Store(h.Witness)
	a.mu.Lock()
	defer a.mu.Unlock()
	if h.AppliedIndex > 0 {
		a.move(position{h.AppliedIndex, h.AppliedTerm})
		a.setConfiguration(h.ConfigurationIndex, h.Configuration)
		g.snapshots.forced = &raft.SnapshotMeta{
			Version: 1, ID: nowID, Index: h.AppliedIndex, Term: h.AppliedTerm,
			Configuration: h.Configuration, ConfigurationIndex: h.ConfigurationIndex,
		}
	}
	if g.opts.Disk != nil {
		return g.resumeOnDisk(s)
	}
	g.log.anchor, g.log.base = position{h.AnchorIndex, h.AnchorTerm}, h.AppliedIndex
	if len(s.entries) > 0 {
		g.log.append(s.entries) // trims nothing, because no entry counts as applied yet
	}
	g.log.applied, s.entries = h.AppliedIndex, nil
	return nil
}

// resumeOnDisk makes a suspended replica durable. It writes the snapshot last, so that a crash
// leaves a log that Disk.Whole rejects instead of a replica that lacks its latest entries.
func (g *Group) resumeOnDisk(s *Suspended) error {
	if err := g.opts.Disk.Log.StoreLogs(s.unapplied()); err != nil {
		return err
	}
	s.entries = nil
	if g.snapshots.forced == nil {
		return nil
	}
	return g.applier.forceDisk(g.snapshots.forced)
}

func (s *Suspended) unapplied() []*raft.Log {
	for i, e := range s.entries {
		if e.Index > s.head.AppliedIndex {
			return s.entries[i:]
		}
	}
	return nil
}

// Finish does what Group.Finish does, for a replica that ReadSuspended has loaded into m.
func (s *Suspended) Finish(m Machine) Seed {
	at := Seed{Term: s.head.AppliedTerm, Index: s.head.AppliedIndex}
	for _, e := range s.unapplied() {
		if e.Type == raft.LogCommand && len(e.Extensions) == 0 {
			m.Apply(e.Index, e.Term, e.Data)
		}
		at = Seed{Term: e.Term, Index: e.Index}
	}
	return at
}
