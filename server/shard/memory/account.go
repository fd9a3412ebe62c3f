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
	// SizeBeforeTx returns the size that the partition had before the cross-partition transaction
	// that is running in it, if there is one.
	SizeBeforeTx() (bytes int64, running bool)
	// Unlock unlocks the queue.
	Unlock()
}

// Account is the controller's state for one partition.
type Account struct {
	c    *Controller
	p    int
	part Partition

	usage  []budget.Usage // guarded by Controller.mu; the last measurement as the leader
	stored atomic.Int64   // bytes in all groups at the last measurement
	saved  atomic.Int64   // bytes that compression saved at the last measurement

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
	if max(change, -change, a.saved.Load()-a.c.ks.PartitionSaved(a.p)) >= a.c.tolerance.Load() {
		a.c.wake()
	}
}

// credit is memory that the planner has admitted in advance, so that most writes take no lock
// of the whole node. It expires with the planner's next update, which counts only real writes.
type credit struct {
	bytes  int64
	update uint64 // Controller.updates when it was admitted
}

const (
	maxCredit = 64 << 10
	// creditShare: the credits of all partitions take at most a quarter of the planner's tolerance.
	creditShare = 4
)

// spendCredit takes bytes from the credit, and reports whether it had enough.
func (a *Account) spendCredit(bytes int64) bool {
	a.creditMu.Lock()
	defer a.creditMu.Unlock()
	if a.credit.bytes < bytes || a.credit.update != a.c.updates.Load() {
		return false
	}
	a.credit.bytes -= bytes
	return true
}

// renewCredit tops up the credit. It must be called with Controller.mu held.
func (a *Account) renewCredit() {
	c := a.c
	a.creditMu.Lock()
	defer a.creditMu.Unlock()
	if update := c.updates.Load(); a.credit.update != update {
		a.credit = credit{update: update}
	}
	more := min(maxCredit, c.planner.Tolerance()/int64(creditShare*len(c.accounts))) - a.credit.bytes
	if more > 0 && c.planner.Admit(budget.Write{Partition: a.p, Bytes: more}) {
		a.credit.bytes += more
	}
}
