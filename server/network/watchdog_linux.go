package network

import (
	"sync/atomic"
	"time"
)

// watchdogPeriod is the shortest time after which a call counts as stalled. The longest is twice that.
const watchdogPeriod = 20 * time.Millisecond

// A watchdog detects a call that does not return. Its timer runs only after a call, so an idle loop costs nothing.
//
// The caller and the timer both try to advance count past the call. The winner owns the loop.
type watchdog struct {
	count atomic.Uint64 // odd during a call, which it identifies
	seen  atomic.Uint64 // count when the timer was set
	armed atomic.Bool
	timer *time.Timer
}

// init sets the function that runs on a new goroutine when a call has stalled.
func (w *watchdog) init(stalled func(id uint64)) {
	w.timer = time.AfterFunc(time.Hour, func() {
		seen := w.seen.Load()
		w.armed.Store(false)
		if w.end(seen) {
			stalled(seen)
		} else if id := w.count.Load(); id&1 == 1 {
			w.arm(id)
		}
	})
	w.timer.Stop()
}

func (w *watchdog) begin() (id uint64) {
	id = w.count.Add(1)
	if !w.armed.Load() {
		w.arm(id)
	}
	return id
}

// end reports whether it is the first to end a call.
func (w *watchdog) end(id uint64) bool { return w.count.CompareAndSwap(id, id+1) }

func (w *watchdog) arm(id uint64) {
	if w.armed.CompareAndSwap(false, true) {
		w.seen.Store(id)
		w.timer.Reset(watchdogPeriod)
	}
}
