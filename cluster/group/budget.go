package group

import "sync/atomic"

// DefaultBudget is the bound of all logs in memory of a node.
const DefaultBudget = 64 << 20

// Budget is the memory that the logs of all groups of a node share.
//
// Half of it is promised, in equal parts, so that no group starves; of what is
// free a group may take the half, so that one that must keep its log for a
// replica being filled takes much when the others are calm. A follower cannot
// refuse what its leader sends: the bound is enforced where entries are born.
type Budget struct {
	total  atomic.Int64
	used   atomic.Int64 // sum of the logs' bytes
	groups atomic.Int64
	// snapshot is held by the one durable group that writes a snapshot.
	snapshot chan struct{}
	// fill is held by the one group that fills a replica on another node (awaitFillTurn).
	fill chan struct{}
	// slicedWork is the time, in nanoseconds, that all resyncs have worked (yield.go).
	slicedWork atomic.Int64
	// largeUntil is when Group.nearLargeEntry ends, by Options.Now.
	largeUntil atomic.Int64
}

// NewBudget makes a budget of so many bytes.
func NewBudget(bytes int64) *Budget {
	b := &Budget{snapshot: make(chan struct{}, 1), fill: make(chan struct{}, 1)}
	b.SetTotal(bytes)
	return b
}

// SetTotal changes the bound. A log that holds more gives it back with its next entries.
func (b *Budget) SetTotal(bytes int64) { b.total.Store(bytes) }

// Used returns the bytes that logs hold now.
func (b *Budget) Used() int64 { return b.used.Load() }

// Total returns the bound.
func (b *Budget) Total() int64 { return b.total.Load() }

// limit is what a group that holds own bytes may hold before its writes wait.
func (b *Budget) limit(own int64) int64 {
	promised := b.total.Load() / (2 * max(1, b.groups.Load()))
	free := b.total.Load() - (b.used.Load() - own)
	return max(promised, free/2)
}

// idleLimit is what a log keeps when nobody is known to need it.
func (b *Budget) idleLimit() int64 { return b.total.Load() / (4 * max(1, b.groups.Load())) }
