package mirror

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/store"
)

// partition is how far the mirror is in one partition.
//
//	cursor <= next <= all changes
//	what lies behind next is in queue, unless that is full or there is a walk
type partition struct {
	p int

	mu        sync.Mutex
	term      uint64       // guarded by mu; the leadership that the rest is about; 0: to begin anew
	cursor    marks.Cursor // guarded by mu; what is confirmed
	queue     []change     // guarded by mu; in their order
	bytes     int          // guarded by mu; of their keys
	listening bool         // guarded by mu; changes are queued
	full      bool         // guarded by mu; some were not: the marks are to be walked again

	refusedCount atomic.Int64 // of refused, as of the last confirm
	stuck        atomic.Bool  // see noteProgress

	// What follows belongs to Run.
	owner    leadership       // in which cursor was confirmed; written with mu held
	rules    uint64           // the version of the colocation rules at the last begin
	released uint64           // see marks.MirrorState
	peer     uint64           // for new cursors; see move.go
	next     marks.Cursor     // confirmed, once all that was sent is answered
	sweep    bool             // the other cluster has keys that it may have to drop: see sweep.go
	flushed  []int            // the same, only in these databases
	forgot   *marks.Forgotten // if not nil, the sweep is also for these deletions
	walk     *walk            // nil: the queue has all
	refused  refusedKeys

	waitsSince time.Time // see noteProgress
}

// leadership identifies one period in which this node leads a partition.
type leadership struct{ epoch, term uint64 }

// change is one of a key, as the queue has it.
type change struct {
	db      int
	key     string
	mark    store.Mark
	at      int64 // ms
	retried bool  // the target has refused it before
}

const (
	mostQueued = 8192
	mostBytes  = 1 << 20

	// A change takes changeBytes beside its key.
	changeBytes = 96
)

// queueLimit returns how much memory the queue of one partition may take.
func (m *Mirror) queueLimit() int {
	if memory := m.o.Keyspace.MaxMemory(); memory > 0 {
		return int(min(mostBytes, reserve.MirrorQueues.Of(memory)/int64(m.o.Keyspace.Layout().Total())))
	}
	return mostBytes
}

// add queues a change. It is called while the key's stripe is locked, so mu is a leaf.
func (pt *partition) add(c change, limit int) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	switch {
	case !pt.listening || pt.full:
	case len(pt.queue) == mostQueued || pt.bytes+changeBytes*len(pt.queue) > limit:
		pt.full, pt.queue, pt.bytes = true, nil, 0
	default:
		pt.queue = append(pt.queue, c)
		pt.bytes += len(c.key)
	}
}

// take takes all that is queued. Not whole: there was no room for some, which the marks tell, and from now
// on changes are queued again.
func (pt *partition) take() (list []change, whole bool) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	list, whole = pt.queue, !pt.full
	pt.queue, pt.bytes, pt.full = nil, 0, false
	return list, whole
}

// putBack returns to the queue what could not be sent.
func (pt *partition) putBack(list []change) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	for i := range list {
		pt.bytes += len(list[i].key)
	}
	pt.queue = append(list[:len(list):len(list)], pt.queue...)
}

// restart has all be sent again that is not confirmed.
func (pt *partition) restart() {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if !pt.refused.since.IsZero() {
		pt.cursor = pt.refused.before
	}
	pt.term, pt.walk, pt.sweep, pt.flushed, pt.refused = 0, nil, false, nil, refusedKeys{}
	pt.forgot = nil
	pt.refusedCount.Store(0)
	pt.queue, pt.bytes, pt.listening, pt.full = nil, 0, false, false
}

// confirm tells that all that was sent is answered.
func (pt *partition) confirm() {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if pt.term != 0 {
		pt.cursor = pt.next
	}
	if pt.refused.count() == 0 {
		pt.refused = refusedKeys{}
	}
	pt.refusedCount.Store(pt.refused.count())
}

// saveAfter is how old the time of a cursor may become while nothing changes: it tells whether marks
// of deleted keys may have gone since.
const saveAfter = 10 * 60 * 1000 // ms

// unsaved is the cursor that is confirmed, if the partition does not know it.
func (pt *partition) unsaved(known marks.Cursor) (c marks.Cursor, yes bool) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if c = pt.cursor; !pt.refused.since.IsZero() {
		c = pt.refused.before
	}
	return c, pt.term != 0 && c.Time != 0 && (c.Order != known.Order || c.Peer != known.Peer || c.Time-known.Time > saveAfter)
}

// behind tells how many changes are not confirmed, at most, and since when the first; 0: for ever.
func (pt *partition) behind(s marks.MirrorState) (since, n int64) {
	c := pt.confirmed(s)
	if !s.Known {
		return 0, 1
	}
	n = int64(s.Changes - c.Order)
	if c.Time == 0 {
		n = max(n, 1)
	}
	return c.Time, n
}

// confirmed returns the most recent cursor that the target has confirmed, apart from refused changes.
func (pt *partition) confirmed(s marks.MirrorState) marks.Cursor {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if pt.term == s.Term || pt.owner == (leadership{s.Epoch, s.Term}) && pt.cursor.Order > s.Cursor.Order {
		return pt.cursor
	}
	return s.Cursor
}
