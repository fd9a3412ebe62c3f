package engine

import (
	"sync"
	"time"
)

// lentFor is how long guards that were sent to other nodes stay valid after the last one was sent.
const lentFor = 10 * time.Minute

// lentGuards stands in for all guards that were sent to other nodes, which never give them back. It counts as
// one guard, and its size does not depend on the rate of WATCH commands.
type lentGuards struct {
	mu    sync.Mutex
	until time.Time
	slots *[watchSlots / 64]uint64 // a bit for each modification index that a guard refers to; nil if none was lent
}

// Lend takes over a guard that is sent to another node. It replaces the call of Unwatch.
func (e *Engine) Lend(g *Guard, now time.Time) {
	l := &e.watches.lent
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.slots == nil {
		l.slots = new([watchSlots / 64]uint64)
	} else {
		e.Unwatch(1)
	}
	i := slotOf(g.DB, g.Key)
	l.slots[i/64] |= 1 << (i % 64)
	l.until = now.Add(lentFor)
}

// ExpireLent breaks the lent guards if their time is over, because modifications may no longer be recorded.
func (e *Engine) ExpireLent(now time.Time) {
	l := &e.watches.lent
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.slots == nil || now.Before(l.until) {
		return
	}
	indexes := e.watches.index.Load()
	for i := range indexes {
		if l.slots[i/64]>>(i%64)&1 != 0 {
			indexes[i].Add(1)
		}
	}
	l.slots = nil
	e.Unwatch(1)
}
