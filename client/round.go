package client

import "context"

// Callers of one process that want one id at once ask the server together: while
// a request is under way, those who come gather for the next one, which begins
// when it has ended. So an answer is never older than who gets it, and however
// many callers a hot key has, there is one request for it at a time.

// round is one request to come and those who wait for it.
type round[T any] struct {
	ctx  context.Context // of the first of them, for its values
	load Loader[T]

	done chan struct{} // closed when the outcome is set
	outcome[T]
}

// outcome is what a request has led to. It is large, and so is filled in place.
type outcome[T any] struct {
	seat seat[T] // in a flight; without one, the answer or err counts
	a    answer
	t    ticket
	err  error
}

// requests are the ids that are being asked for. Every hit adds and removes one, and there are few at a time: so
// the first ones lie beside their lock, not in a map.
type requests[T any] struct {
	first [3]pendingRequest[T]
	more  map[string]*pendingRequest[T]
}

type pendingRequest[T any] struct {
	id   string
	next *round[T] // nil: nobody else waits
	used bool      // of the first ones
}

// find returns the request for an id; nil: there is none.
func (rs *requests[T]) find(id string) *pendingRequest[T] {
	for i := range rs.first {
		if q := &rs.first[i]; q.used && q.id == id {
			return q
		}
	}
	return rs.more[id]
}

func (rs *requests[T]) add(id string) {
	for i := range rs.first {
		if q := &rs.first[i]; !q.used {
			q.id, q.used = id, true
			return
		}
	}
	if rs.more == nil {
		rs.more = map[string]*pendingRequest[T]{}
	}
	rs.more[id] = &pendingRequest[T]{id: id}
}

// remove takes what find has returned.
func (rs *requests[T]) remove(q *pendingRequest[T]) {
	if !q.used {
		delete(rs.more, q.id)
	}
	*q = pendingRequest[T]{}
}

// enter returns a seat in the id's flight if there is one, or the round to wait for
// if somebody asks for id. Else the caller asks, and then calls leave or resolve.
func (fs *flights[T]) enter(ctx context.Context, id string, load Loader[T]) (s seat[T], r *round[T]) {
	home := fs.home(id)
	home.mu.Lock()
	defer home.mu.Unlock()
	if f := home.m[id]; f != nil {
		return f.board(), nil
	}
	q := home.asking.find(id)
	if q == nil {
		home.asking.add(id)
		return s, nil
	}
	if q.next == nil {
		q.next = &round[T]{ctx: ctx, load: load, done: make(chan struct{})}
	}
	return s, q.next
}

// leave ends a request; the round returned is next, and to be served by the
// caller.
func (fs *flights[T]) leave(id string) (next *round[T]) {
	home := fs.home(id)
	home.mu.Lock()
	defer home.mu.Unlock()
	q := home.asking.find(id)
	if q == nil { // resolve has ended it
		return nil
	}
	if next, q.next = q.next, nil; next == nil {
		home.asking.remove(q)
	}
	return next
}

// resolve ends a request that led to a flight which has not begun: those who
// gathered meanwhile board it.
func (fs *flights[T]) resolve(id string, s seat[T]) {
	home := fs.home(id)
	home.mu.Lock()
	var next *round[T]
	if q := home.asking.find(id); q != nil {
		next = q.next
		home.asking.remove(q)
	}
	if next != nil {
		s.joined++
	}
	home.mu.Unlock()
	if next != nil {
		next.seat = s
		close(next.done)
	}
}

// finish ends a request that led to no flight, and has the next round served.
func (k *Cache[T]) finish(id string) {
	next := k.under.leave(id)
	if next == nil {
		return
	}
	if !k.c.work(func() { k.serve(id, next) }) {
		next.err = &Error{"LEASE", ErrClosed, errClosedCall}
		close(next.done)
		k.under.leave(id)
	}
}

// serve asks for a round.
func (k *Cache[T]) serve(id string, r *round[T]) {
	k.consult(k.detached(r.ctx), r.ctx, id, r.load, &r.outcome)
	close(r.done)
	if r.seat.flight == nil {
		k.finish(id)
	}
}

// consult asks the server, and sets o to a seat in the flight that its answer, or
// its absence, leads to, or to what it answered. values is the context that loads
// take their values from.
func (k *Cache[T]) consult(ctx, values context.Context, id string, load Loader[T], o *outcome[T]) {
	err := k.askInto(ctx, id, &o.a, &o.t)
	switch {
	case err != nil && k.useless(ctx, err):
		o.seat = k.lead(values, id, load, answer{}, err)
	case err != nil:
		o.err = err
	case o.a.state == isLoad, o.a.state == isWait, o.a.state == isBypass:
		k.c.stats.misses.add(1)
		o.seat = k.lead(values, id, load, o.a, nil)
	case o.a.state == isRefresh:
		k.refresh(values, id, load, o.a)
	}
}
