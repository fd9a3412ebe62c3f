package admit

import (
	"sync"
	"sync/atomic"
	"time"
)

// Barrier holds all tickets while it is closed, and grants them in arrival order when it opens. The zero value is
// open. Its methods may be called concurrently, but a wake function may call only Closed.
type Barrier struct {
	closed atomic.Bool

	mu       sync.Mutex
	timed    Queue       // guarded by mu
	patient  Queue       // guarded by mu; these ignore the timeout
	timer    *time.Timer // guarded by mu; one for all tickets, because each timer fires on a goroutine of its own
	deadline time.Time   // guarded by mu; zero if there is no timeout
}

// Closed reports whether a ticket would have to wait. It is cheap enough for every command.
func (b *Barrier) Closed() bool { return b.closed.Load() }

// Close closes the barrier, or replaces its timeout. After the timeout, it stays closed but its tickets time out.
// A timeout of 0 means none.
func (b *Barrier) Close(timeout time.Duration) { b.set(true, timeout) }

// Open opens the barrier and grants all tickets.
func (b *Barrier) Open() { b.set(false, 0) }

func (b *Barrier) set(closed bool, timeout time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed.Store(closed); b.timer != nil {
		b.timer.Stop()
	}
	if b.timer, b.deadline = nil, (time.Time{}); timeout > 0 {
		b.deadline = time.Now().Add(timeout)
		b.timer = time.AfterFunc(timeout, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.dispatch()
		})
	}
	b.dispatch()
}

// Wait returns a ticket, which has already ended if the barrier is open or has timed out.
func (b *Barrier) Wait(wake func(State)) *Ticket { return b.add(&b.timed, wake) }

// WaitUntilOpen is Wait without the timeout. Its tickets are granted first.
func (b *Barrier) WaitUntilOpen(wake func(State)) *Ticket { return b.add(&b.patient, wake) }

func (b *Barrier) add(q *Queue, wake func(State)) *Ticket {
	b.mu.Lock()
	defer b.mu.Unlock()
	if q.Lock == nil {
		q.Lock, q.Fits = &b.mu, func(int64) bool { return !b.Closed() }
	}
	defer b.dispatch()
	return q.Add(0, wake)
}

func (b *Barrier) dispatch() {
	b.patient.Dispatch()
	b.timed.Dispatch()
	for b.timed.Len() > 0 && !b.deadline.IsZero() && !time.Now().Before(b.deadline) {
		oldest, _ := b.timed.next()
		oldest.endLocked(TimedOut)
	}
}

// Len returns the number of waiting tickets.
func (b *Barrier) Len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.timed.Len() + b.patient.Len()
}
