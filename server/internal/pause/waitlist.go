package pause

import "time"

// Waiter is a suspended client. Its dynamic type must be comparable.
type Waiter interface {
	// Resume makes the client retry its command. Any goroutine may call it.
	Resume()
}

// WaitList is a set of suspended clients with a timer. The zero value is empty. Its owner must
// guard it with a mutex.
type WaitList struct {
	waiters map[Waiter]struct{}
	timer   *time.Timer
}

// Add adds a client to the list.
func (l *WaitList) Add(w Waiter) {
	if l.waiters == nil {
		l.waiters = make(map[Waiter]struct{})
	}
	l.waiters[w] = struct{}{}
}

// Remove removes a client without resuming it.
func (l *WaitList) Remove(w Waiter) { delete(l.waiters, w) }

// SetTimeout arranges for expire to be called after d. It replaces any earlier timeout.
func (l *WaitList) SetTimeout(d time.Duration, expire func()) {
	if l.timer != nil {
		l.timer.Stop()
	}
	l.timer = time.AfterFunc(d, expire)
}

// ResumeAll cancels the timeout, resumes all clients and empties the list.
func (l *WaitList) ResumeAll() {
	if l.timer != nil {
		l.timer.Stop()
	}
	for w := range l.waiters {
		w.Resume()
	}
	l.waiters = nil
}
