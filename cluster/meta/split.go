package meta

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/layout"
)

// Split is the progress of a cluster from one partition, the parent, to layout.SplitCount children. See ../SPLIT.md.
type Split struct {
	Attempt uint64 `json:"attempt,omitempty"` // the number of the latest attempt
	Pending bool   `json:"pending,omitempty"` // that attempt is undecided

	// These fields are set by CommitSplit.
	Epoch      uint64    `json:"epoch,omitempty"` // the first of the children
	Term       uint64    `json:"term,omitempty"`  // with Index, the parent's last entry, after which the children's logs begin
	Index      uint64    `json:"index,omitempty"`
	Leader     NodeID    `json:"leader,omitempty"` // of the parent
	Parents    []Replica `json:"parents,omitempty"`
	Generation uint64    `json:"generation,omitempty"` // the last one before those of the children
}

// CanSplit reports whether the cluster has one partition that can be split.
func (s *State) CanSplit() bool { return s.Split != nil && s.Split.Epoch == 0 }

// Splitting reports whether an attempt to split is undecided.
func (s *State) Splitting() bool { return s.Split != nil && s.Split.Pending }

// SplitEpoch returns the epoch in which the split has created the partitions, or 0 if there was no split.
func (s *State) SplitEpoch() uint64 {
	if s.Split == nil {
		return 0
	}
	return s.Split.Epoch
}

// MaxPartitions returns the number of durable partitions after any split.
func (s *State) MaxPartitions() int {
	if s.Split != nil {
		return layout.SplitCount
	}
	return cmp.Or(s.Cache.First, len(s.Partitions))
}

// Founders returns the replicas with which partition p began, in the order of Parents.
func (x *Split) Founders(p int) []Replica {
	list := slices.Clone(x.Parents)
	for i := range list {
		list[i].Generation = x.Generation + uint64(p*len(list)+i+1)
	}
	return list
}

// Parent returns the generation of a node's replica of the parent, or 0. x may be nil.
func (x *Split) Parent(id NodeID) uint64 {
	if x == nil {
		return 0
	}
	return generationOn(x.Parents, id)
}

// Child returns the generation of a node's first replica of partition p, or 0. x may be nil.
func (x *Split) Child(p int, id NodeID) uint64 {
	if x == nil {
		return 0
	}
	return generationOn(x.Founders(p), id)
}

func generationOn(list []Replica, id NodeID) uint64 {
	if r := (&Partition{Replicas: list}).Find(id); r != nil {
		return r.Generation
	}
	return 0
}

// CheckSplit returns the reason why the metadata does not allow a split now, or nil.
func (s *State) CheckSplit() error {
	switch {
	case s.Split == nil:
		return errtext.Reword(ErrRefused, "the cluster was not created with partitions auto; use cached migrate to move its data to one that was")
	case !s.CanSplit():
		return errtext.Reword(ErrRefused, "the cluster has already been split")
	}
	return s.checkAtRest()
}

// checkAtRest returns the reason why not all members can take part in a split or a move, or nil.
func (s *State) checkAtRest() error {
	if s.Importing() || s.Partition(0).Epoch == 0 {
		return errtext.Reword(ErrRefused, "the cluster is still being created")
	}
	for _, part := range s.All() {
		if !part.Resting() || len(part.Fallbacks) > 0 || slices.ContainsFunc(part.Replicas, func(r Replica) bool { return s.Dead(&r) }) {
			return errtext.Reword(ErrRefused, "a replica is being moved or resynced")
		}
	}
	for _, id := range s.NodeIDs() {
		if n := s.Nodes[id]; n.Silent || n.Stopped || n.FullStop {
			return errtext.Reword(ErrRefused, "node %s is down or stopping; restart it, or remove it from the cluster", id)
		}
	}
	return nil
}

var (
	errAttemptPending = errtext.Reword(ErrStale, "another split or colocation is in progress")
	errAttemptEnded   = errtext.Reword(ErrStale, "the attempt took too long, or the cluster changed during it")
)

func (s *State) applySplit(c *Command) error {
	if c.Kind == BeginSplit {
		if err := s.CheckSplit(); err != nil {
			return err
		}
		if s.Split.Pending || s.Colocating() || c.Attempt != s.Split.Attempt+1 {
			return errAttemptPending
		}
		s.Split = &Split{Attempt: c.Attempt, Pending: true}
		return nil
	}
	if !s.Splitting() || c.Attempt != s.Split.Attempt {
		return errAttemptEnded
	}
	if c.Kind == AbortSplit {
		s.Split = &Split{Attempt: c.Attempt}
		return nil
	}
	return s.commitSplit(c)
}

func (s *State) commitSplit(c *Command) error {
	parent := s.Partitions[0]
	for _, r := range parent.Replicas {
		if !slices.ContainsFunc(c.LogEnds, func(end LogEnd) bool {
			return end.Generation == r.Generation && end.Index != 0 && end.Index == c.LogEnds[0].Index && end.Term == c.LogEnds[0].Term
		}) {
			return errtext.Reword(ErrRefused, "the replica on node %s is not in sync with the leader", r.Node)
		}
	}
	s.Split = &Split{Attempt: c.Attempt, Epoch: parent.Epoch + 1, Term: c.LogEnds[0].Term, Index: c.LogEnds[0].Index,
		Leader: c.ID, Parents: parent.Replicas, Generation: s.Generation}
	s.History, s.SplitAbove = History{}, 0
	s.Partitions = make([]*Partition, layout.SplitCount)
	for p := range s.Partitions {
		s.Partitions[p] = &Partition{Epoch: s.Split.Epoch, Founders: s.Split.Founders(p), Replicas: s.Split.Founders(p)}
		s.Generation += uint64(len(parent.Replicas))
	}
	return s.setAnchors(c.Anchors)
}

// abortDisturbedAttempt aborts a split or a move if the last command has changed the processes or replicas that take part in it.
func (s *State) abortDisturbedAttempt(before *State) {
	sameProcess := func(a, b *Node) bool { return a.Incarnation == b.Incarnation && a.State == b.State }
	switch {
	case !s.Splitting() && !s.Colocating():
	case slices.Equal(s.Partitions, before.Partitions) && maps.EqualFunc(s.Nodes, before.Nodes, sameProcess) && s.checkAtRest() == nil:
	case s.Splitting():
		s.Split = &Split{Attempt: s.Split.Attempt}
	default:
		s.Colocation.endAttempt()
	}
}
