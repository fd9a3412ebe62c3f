package server

import (
	"container/list"
	"sync"
	"time"
)

// Large requests take turns when memory is short. A request occupies memory from its first byte until its reply,
// and in a cluster it does so on every replica. If fifty clients were read at once, a full cache would evict
// keys for fifty requests. Requests beyond the intake budget therefore stay in their sockets, where TCP slows
// their clients down.
const (
	// intakeMinRequest is the size above which a request needs a turn.
	intakeMinRequest = 64 << 10
	// The budget is 1/intakeShare of maxmemory or 1/intakeFreeShare of the free memory, whichever is more.
	intakeShare     = 128
	intakeFreeShare = 16
	// intakeMaxTurn is how long a request counts against the budget, so that a slow client cannot block others.
	intakeMaxTurn = 500 * time.Millisecond
	// intakeMaxWait is how long a request waits at most, however many slow clients are ahead of it.
	intakeMaxWait = 3 * time.Second
)

// intake admits large requests in order of arrival. A request that exceeds the budget is admitted alone.
type intake struct {
	mu      sync.Mutex
	budget  int64
	used    int64
	waiting list.List // of *intakeTurn
}

// intakeTurn is one request's place in the intake. Its fields are guarded by intake.mu.
type intakeTurn struct {
	size   int64
	wake   func()
	queued *list.Element // nil: it does not wait
	active bool          // it counts against the budget
	timer  *time.Timer   // ends the wait or the turn
}

// enter adds a request. If it has to wait, wake is called when the wait is over.
func (in *intake) enter(size, budget int64, wake func()) *intakeTurn {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.budget = budget
	t := &intakeTurn{size: size, wake: wake}
	t.timer = time.AfterFunc(intakeMaxWait, func() { in.leave(t) })
	if in.waiting.Len() == 0 && in.fits(t) {
		in.activate(t)
	} else {
		t.queued = in.waiting.PushBack(t)
	}
	return t
}

func (in *intake) waits(t *intakeTurn) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return t.queued != nil
}

// leave ends a request's wait or turn, and admits the next requests. It may be called more than once.
func (in *intake) leave(t *intakeTurn) {
	in.mu.Lock()
	defer in.mu.Unlock()
	t.timer.Stop()
	if t.queued != nil {
		in.dequeue(t)
	}
	if t.active {
		t.active = false
		in.used -= t.size
	}
	for in.waiting.Len() > 0 {
		next := in.waiting.Front().Value.(*intakeTurn)
		if !in.fits(next) {
			return
		}
		in.activate(next)
		in.dequeue(next)
	}
}

func (in *intake) fits(t *intakeTurn) bool { return in.used == 0 || in.used+t.size <= in.budget }

func (in *intake) activate(t *intakeTurn) {
	t.active = true
	in.used += t.size
	t.timer.Reset(intakeMaxTurn)
}

func (in *intake) dequeue(t *intakeTurn) {
	in.waiting.Remove(t.queued)
	t.queued = nil
	t.wake()
}

// mayReceive reports whether the session may read the rest of an incomplete request. Otherwise the session is
// parked, and is served again later.
func (s *session) mayReceive(l *execContext) bool {
	srv, size := s.srv, int64(s.parser.Need())
	if size <= intakeMinRequest || srv.ks.MaxMemory() == 0 || !s.is(authenticated) {
		return true
	}
	if l.begun != nil {
		return false // submit parks the session until the earlier commands are answered
	}
	in := &srv.clientMemory.intake
	if s.turn == nil {
		s.turn = in.enter(size, max(srv.ks.MaxMemory()/intakeShare, srv.heap.Free()/intakeFreeShare), s.conn.Wake)
	}
	if in.waits(s.turn) {
		s.conn.Park()
		return false
	}
	return true
}

// dispatched ends the session's turn if its request has been answered. Otherwise pending.finish ends it.
func (s *session) dispatched(l *execContext) {
	if s.turn != nil && l.begun == nil && s.pending.Load() == nil {
		s.endTurn()
	}
}

func (s *session) endTurn() {
	if s.turn != nil {
		s.srv.clientMemory.intake.leave(s.turn)
		s.turn = nil
	}
}
