package reserve

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Leases holds reservations for requests that run on other nodes. They expire, because their owners may
// fail before they release them. It is safe for concurrent use.
type Leases struct {
	pool *Pool
	mu   sync.Mutex // taken before pool.mu
	byID map[uint64]*lease
}

type lease struct {
	Reservation
	expiry *time.Timer
}

// NewLeases returns an empty set of leases on the memory of p.
func NewLeases(p *Pool) *Leases { return &Leases{pool: p, byID: map[uint64]*lease{}} }

// Request creates or renews a lease. It calls wake as Reservation.Request does, and also if there is no wait.
func (ls *Leases) Request(id uint64, n Need, lifetime time.Duration, wake func()) *Reservation {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.byID[id]
	if l == nil {
		l = &lease{expiry: time.AfterFunc(lifetime, func() { ls.Release(id) })}
		l.Init(ls.pool)
		ls.byID[id] = l
	}
	if l.expiry.Reset(lifetime); l.Waiting() || l.Request(n, wake) {
		wake()
	}
	return &l.Reservation
}

// Release ends a lease, if it exists.
func (ls *Leases) Release(id uint64) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.release(id)
}

// ReleaseAll ends all leases.
func (ls *Leases) ReleaseAll() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(ls.byID)) {
		ls.release(id)
	}
}

func (ls *Leases) release(id uint64) {
	if l := ls.byID[id]; l != nil {
		delete(ls.byID, id)
		l.expiry.Stop()
		l.Release()
	}
}
