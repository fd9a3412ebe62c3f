// Package admit lets requests wait without blocking a goroutine.
//
// Every wait is a Ticket, which ends exactly once. A Queue orders the tickets for a limited resource, and a Barrier
// holds tickets until a condition changes. The owner of the resource or condition decides when they may continue.
// A Lane adds turns that expire to a Queue, and a Meter measures the time that requests wait. The package knows
// nothing of sessions or sockets.
package admit

import (
	"container/list"
	"sync/atomic"
	"time"
)

// State says whether a wait has ended, and how.
type State uint32

// The states of a ticket. All but the first are final.
const (
	Waiting State = iota
	Granted
	TimedOut
	Cancelled
)

// Ticket is one wait. Its methods may be called concurrently, but only State and Waiting with its queue locked.
type Ticket struct {
	state atomic.Uint32
	wake  func(State)
	timer atomic.Pointer[time.Timer]

	queue  *Queue // nil for a ticket from NewTicket
	weight int64
	since  time.Time
	in     *list.List // with place, guarded by the queue's lock
	place  *list.Element
}

// NewTicket returns a ticket that is in no queue. wake is called once with its final state, and must not block.
func NewTicket(wake func(State)) *Ticket { return &Ticket{wake: wake} }

// State returns the current state.
func (t *Ticket) State() State { return State(t.state.Load()) }

// Waiting reports whether the wait has not ended. t may be nil.
func (t *Ticket) Waiting() bool { return t != nil && t.State() == Waiting }

// Grant ends the wait as Granted, unless it has already ended.
func (t *Ticket) Grant() { t.end(Granted) }

// Cancel ends the wait as Cancelled, unless it has already ended. t may be nil.
func (t *Ticket) Cancel() { t.end(Cancelled) }

// WithTimeout makes the wait end as TimedOut after d, and returns t. It may be called once, also with the queue locked.
func (t *Ticket) WithTimeout(d time.Duration) *Ticket {
	timer := time.AfterFunc(d, func() { t.end(TimedOut) })
	if t.timer.Store(timer); !t.Waiting() {
		timer.Stop()
	}
	return t
}

func (t *Ticket) end(s State) {
	if !t.Waiting() {
		return
	}
	if q := t.queue; q != nil {
		q.Lock.Lock()
		defer q.Lock.Unlock()
		defer q.Dispatch() // a lighter ticket may fit
	}
	t.endLocked(s)
}

func (t *Ticket) endLocked(s State) {
	if !t.state.CompareAndSwap(uint32(Waiting), uint32(s)) {
		return
	}
	if t.in != nil {
		t.in.Remove(t.place)
	}
	if timer := t.timer.Load(); timer != nil {
		timer.Stop()
	}
	t.wake(s)
}
