package pause

import (
	"sync"
	"sync/atomic"
	"time"
)

// Hold suspends clients until End. After a timeout it stays on, but clients no longer wait. The zero value is off.
type Hold struct {
	on atomic.Bool

	mu        sync.Mutex
	deadline  time.Time // guarded by mu
	suspended WaitList  // guarded by mu
	patient   WaitList  // guarded by mu; these ignore the deadline
}

// On reports whether the hold has begun and not ended.
func (h *Hold) On() bool { return h.on.Load() }

// Begin starts the hold.
func (h *Hold) Begin(timeout time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.on.Store(true)
	h.deadline = time.Now().Add(timeout)
	h.suspended.SetTimeout(timeout, h.expire)
}

func (h *Hold) expire() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !time.Now().Before(h.deadline) {
		h.suspended.ResumeAll()
	}
}

// End ends the hold and resumes all clients.
func (h *Hold) End() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.on.Store(false)
	h.patient.ResumeAll()
	h.suspended.ResumeAll()
}

// Add resumes a client at the end or at the timeout. It returns false if the timeout has passed.
func (h *Hold) Add(w Waiter) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case !h.On():
		w.Resume()
	case time.Now().Before(h.deadline):
		h.suspended.Add(w)
	default:
		return false
	}
	return true
}

// AddUntilEnd is like Add without the timeout.
func (h *Hold) AddUntilEnd(w Waiter) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.On() {
		w.Resume()
		return
	}
	h.patient.Add(w)
}

// Remove forgets a client of Add that has disconnected.
func (h *Hold) Remove(w Waiter) {
	if !h.On() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.suspended.Remove(w)
}
