package admit

import (
	"sync"
	"time"
)

// Resource holds the rules for the turns on one kind of memory. Capacities are not among them, because they follow
// maxmemory and the free memory.
type Resource struct {
	Turn      time.Duration // how long one holder can hold up the others
	overfills bool          // the last turn may exceed the capacity, so that a heavy one need not wait for an empty lane
}

// The following table has a row for each resource that uses a Lane.
var (
	// Reply is for a copied reply, until it has been sent.
	Reply = Resource{Turn: time.Second, overfills: true}
	// StalledReply replaces Reply while many clients do not read, because each expiry lets another reply displace keys.
	StalledReply = Resource{Turn: 3 * time.Second, overfills: true}
	// Request is for an incomplete request, until it has been served.
	Request = Resource{Turn: 500 * time.Millisecond}
	// Pipeline is for the backlog of a client that writes before it reads.
	Pipeline = Resource{Turn: 30 * time.Second}
	// Read is for a connection that has been woken, until its thread has read from it.
	Read = Resource{Turn: 500 * time.Millisecond}
)

// Lane holds the turns on one resource, and the queue for them. A turn counts against the capacity until its holder
// ends it or it expires. An expiry takes no memory from the holder. It only lets the others continue.
//
// H identifies a holder. The lock must be held for all methods but Init.
type Lane[H comparable] struct {
	Queue
	Resource Resource // a change applies to the turns that start afterwards

	expired func(H)
	turns   map[H]*turn
	held    int64 // the sum of the weights in turns
}

type turn struct {
	weight int64
	expiry *time.Timer
}

// Init prepares the lane. fits becomes Queue.Fits. expired is called with the lock held when a turn has expired, and
// must cause a Dispatch.
func (l *Lane[H]) Init(r Resource, lock sync.Locker, fits func(weight int64) bool, expired func(H)) {
	*l = Lane[H]{Queue: Queue{Lock: lock, Fits: fits}, Resource: r, expired: expired, turns: make(map[H]*turn)}
}

// HasRoom reports whether another turn fits into the capacity. An empty lane has room for any weight.
func (l *Lane[H]) HasRoom(weight, capacity int64) bool {
	return l.held == 0 || l.held+weight <= capacity || l.Resource.overfills && l.held < capacity
}

// Has reports whether holder has a turn.
func (l *Lane[H]) Has(holder H) bool { return l.turns[holder] != nil }

// Start gives holder a new turn, even if the lane has no room.
func (l *Lane[H]) Start(holder H, weight int64) {
	l.End(holder)

	t := &turn{weight: weight}
	l.turns[holder], l.held = t, l.held+weight
	t.expiry = time.AfterFunc(l.Resource.Turn, func() {
		l.Lock.Lock()
		defer l.Lock.Unlock()

		// The holder may have ended this turn, and started another, while the timer waited for the lock.
		if l.turns[holder] == t {
			l.End(holder)
			l.expired(holder)
		}
	})
}

// End ends the turn of holder, if it has one. Dispatch must follow.
func (l *Lane[H]) End(holder H) {
	if t := l.turns[holder]; t != nil {
		t.expiry.Stop()
		l.held -= t.weight
		delete(l.turns, holder)
	}
}
