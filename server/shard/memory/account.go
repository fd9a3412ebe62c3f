package memory

import (
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/shard/budget"
)

// Partition is a partition as the controller sees it. The controller may be locked during
// every call except Evict.
type Partition interface {
	// Leads reports whether this node leads the partition.
	Leads() bool
	// LockQueue locks the partition's queue and returns it.
	LockQueue() Queue
	// CanEvict reports whether the log could take an eviction soon.
	CanEvict(now int64) bool
	// Evict queues an eviction. The partition must call its End method.
	Evict(*Eviction)
}

// Queue is the locked queue of a partition: the writes and evictions that are not applied yet.
type Queue interface {
	// Pending returns by how many bytes the queue will change the group of a prefix. The entry that
	// is being applied is counted separately. The prefix "" is the group of all other keys.
	Pending(prefix string) (waiting, applying int64)
	// SizeBeforeTx returns the size that the partition had before an uncommitted transaction that
	// spans partitions or deletes many keys, if there is one.
	SizeBeforeTx() (bytes int64, running bool)
	// Unlock unlocks the queue.
	Unlock()
}

// Account is the controller's state for one partition.
type Account struct {
	c    *Controller
	p    int
	part Partition

	usage   []budget.Usage // guarded by Controller.mu; the last measurement as the leader
	records budget.Records // likewise
	stored  atomic.Int64   // bytes in all groups at the last measurement
	saved   atomic.Int64   // bytes that compression saved at the last measurement

	creditMu sync.Mutex
	credit   credit // guarded by creditMu

	evictions  atomic.Int32             // queued or in flight
	choosing   atomic.Pointer[Eviction] // the eviction whose victims are not chosen yet, or nil
	progressAt atomic.Int64             // ms; when an eviction last ended, or the first one began
	failedAt   atomic.Int64             // ms; when an eviction last freed nothing
}

// NoteSize wakes the controller if an entry has changed the partition's size noticeably.
// Admission does not foresee deletions or the effects of scripts.
func (a *Account) NoteSize() {
	change := a.c.ks.PartitionSize(a.p) - a.stored.Load()
	if max(change, -change, a.saved.Load()-a.c.ks.PartitionSaved(a.p)) >= a.c.tolerance.Load() || a.c.ks.CutoffIsUrgent() {
		a.c.wake()
	}
}
