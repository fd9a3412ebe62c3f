package meta

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/layout"
)

// Split is the progress of one kind of partitions from one, the parent, to layout.SplitCount children. See ../SPLIT.md.
type Split struct {
	First   int    `json:"first,omitempty"`   // the number of the parent and of the first child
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

// Unsplit reports whether there is one partition that can be split. x may be nil.
func (x *Split) Unsplit() bool { return x != nil && x.Epoch == 0 }

// SplitOf returns the progress of a kind, or nil if its partition count is fixed.
func (s *State) SplitOf(kind layout.Kind) *Split { return *s.splitField(kind) }

func (s *State) splitField(kind layout.Kind) **Split {
	if kind == layout.Cache {
		return &s.Cache.Split
	}
	return &s.Split
}

// CanSplit reports whether the cluster has one durable partition that can be split.
func (s *State) CanSplit() bool { return s.Split.Unsplit() }

// CanSplitAny reports whether either kind can be split.
func (s *State) CanSplitAny() bool { return s.Split.Unsplit() || s.Cache.Split.Unsplit() }

// GrowingKind returns the kind that growth splits. It is the cache if that has a database and is not fixed to one partition.
func (s *State) GrowingKind() layout.Kind {
	if len(s.Cache.Databases) > 0 && s.Cache.Split != nil {
		return layout.Cache
	}
	return layout.Durable
}

// PendingSplit returns the kind whose attempt to split is undecided, if there is one.
func (s *State) PendingSplit() (kind layout.Kind, pending bool) {
	for _, kind := range layout.Kinds {
		if x := s.SplitOf(kind); x != nil && x.Pending {
			return kind, true
		}
	}
	return layout.Durable, false
}

// Splitting reports whether an attempt to split is undecided.
func (s *State) Splitting() bool {
	_, pending := s.PendingSplit()
	return pending
}

func (x *Split) aborted() *Split { return &Split{First: x.First, Attempt: x.Attempt} }

// SplitEpoch returns the epoch in which the split has created the durable partitions, or 0 if there was no split.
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
		list[i].Generation = x.Generation + uint64((p-x.First)*len(list)+i+1)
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
	if x == nil || p < x.First || p >= x.First+layout.SplitCount {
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

// CheckSplit returns the reason why the metadata does not allow a split of a kind now, or nil.
func (s *State) CheckSplit(kind layout.Kind) error {
	switch x := s.SplitOf(kind); {
	case kind == layout.Cache && s.Cache.First == 0:
		return errtext.Reword(ErrRefused, "the cluster has no cache database; cached eviction creates one")
	case x == nil:
		return errtext.Reword(ErrRefused, "the cluster was not created with partitions auto; use cached migrate to move its data to one that was")
	case !x.Unsplit():
		return errtext.Reword(ErrRefused, "the %s partition has already been split", kind)
	case kind == layout.Cache && s.CacheClosed():
		return errtext.Reword(ErrRefused, "the cache is starting")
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
	kind := layout.Durable
	if c.Cache {
		kind = layout.Cache
	}
	field := s.splitField(kind)
	x := *field
	switch {
	case c.Kind == BeginSplit:
		if err := s.CheckSplit(kind); err != nil {
			return err
		}
		if s.Splitting() || s.Colocating() || c.Attempt != x.Attempt+1 {
			return errAttemptPending
		}
		*field = &Split{First: x.First, Attempt: c.Attempt, Pending: true}
	case x == nil || !x.Pending || c.Attempt != x.Attempt:
		return errAttemptEnded
	case c.Kind == AbortSplit:
		*field = x.aborted()
	default:
		return s.commitSplit(c, field)
	}
	return nil
}

func (s *State) commitSplit(c *Command, field **Split) error {
	first := (*field).First
	parent := s.Partitions[first]
	for _, r := range parent.Replicas {
		if !slices.ContainsFunc(c.LogEnds, func(end LogEnd) bool {
			return end.Generation == r.Generation && end.Index != 0 && end.Index == c.LogEnds[0].Index && end.Term == c.LogEnds[0].Term
		}) {
			return errtext.Reword(ErrRefused, "the replica on node %s is not in sync with the leader", r.Node)
		}
	}
	x := &Split{First: first, Attempt: c.Attempt, Epoch: parent.Epoch + 1, Term: c.LogEnds[0].Term, Index: c.LogEnds[0].Index,
		Leader: c.ID, Parents: parent.Replicas, Generation: s.Generation}
	if *field = x; !s.CanSplitAny() {
		s.History, s.SplitAbove = History{}, 0
	}

	s.growPartitions(first + layout.SplitCount)
	for p := first; p < first+layout.SplitCount; p++ {
		s.Partitions[p] = &Partition{Epoch: x.Epoch, Founders: x.Founders(p), Replicas: x.Founders(p), Cache: parent.Cache, ResetAt: parent.ResetAt}
		s.Generation += uint64(len(parent.Replicas))
	}
	if len(c.Anchors) > 0 {
		s.Anchors = padded(s.Anchors, len(s.Partitions))
		copy(s.Anchors[first:first+layout.SplitCount], c.Anchors)
	}
	return nil
}

// growPartitions adds empty entries to the tables that are indexed by partition, until they have count.
func (s *State) growPartitions(count int) {
	for len(s.Partitions) < count {
		s.Partitions = append(s.Partitions, &Partition{})
	}
	if s.Anchors != nil {
		s.Anchors = padded(s.Anchors, len(s.Partitions))
	}
	if s.Surplus != nil {
		s.Surplus = padded(s.Surplus, len(s.Partitions))
	}
}

// padded returns a copy of a table with the given size.
func padded[T any](table []T, size int) []T {
	longer := make([]T, size)
	copy(longer, table)
	return longer
}

// abortDisturbedAttempt aborts a split or a move if the last command has changed the processes or replicas that take part in it.
func (s *State) abortDisturbedAttempt(before *State) {
	sameProcess := func(a, b *Node) bool { return a.Incarnation == b.Incarnation && a.State == b.State }
	switch kind, splitting := s.PendingSplit(); {
	case !splitting && !s.Colocating():
	case slices.Equal(s.Partitions, before.Partitions) && maps.EqualFunc(s.Nodes, before.Nodes, sameProcess) && s.checkAtRest() == nil:
	case splitting:
		*s.splitField(kind) = s.SplitOf(kind).aborted()
	default:
		s.Colocation.endAttempt()
	}
}

// AdvancesAttempt reports whether a split or a switch has begun or ended since an earlier state.
func (s *State) AdvancesAttempt(was *State) bool {
	return s.Split != was.Split || s.Cache.Split != was.Cache.Split || len(s.Colocation.Switch) != len(was.Colocation.Switch)
}
