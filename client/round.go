package client

import (
	"context"
	"sync/atomic"
)

// Callers of one process that want one id at once ask the server together: while
// a request is under way, those who come gather for the next one, which begins
// when it has ended. So an answer is never older than who gets it.
//
// To share a request costs a lock and, for who waits, a round trip. So the first few
// callers ask alone. However many a hot key has, there are maxUnshared + 1 requests
// for it at a time.

// maxUnshared is how many callers may ask for an id alone at a time.
const maxUnshared = 4

// tryUnshared lets the caller send a request of its own. The caller decrements the returned counter afterwards.
// Nil: too many do so already, or a load may be under way; the caller must share a request.
func (fs *flights[T]) tryUnshared(id string) *atomic.Int32 {
	h := fs.hash(id)
	if fs.shards[h%flightShards].loading.Load() {
		return nil
	}
	n := &fs.unshared[h%uint64(len(fs.unshared))]
	if n.Add(1) > maxUnshared {
		n.Add(-1)
		return nil
	}
	return n
}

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

// enter returns a seat in the id's flight if there is one, or the round to wait for
// if somebody asks for id. Else the caller asks, and then calls leave or resolve.
func (fs *flights[T]) enter(ctx context.Context, id string, load Loader[T]) (s seat[T], r *round[T]) {
	home := fs.home(id)
	home.mu.Lock()
	defer home.mu.Unlock()
	if f := home.m[id]; f != nil {
		return f.board(), nil
	}
	r, asked := home.asking[id]
	if asked && r == nil {
		r = &round[T]{ctx: ctx, load: load, done: make(chan struct{})}
	}
	home.asking[id] = r
	return s, r
}

// leave ends a request; the round returned is next, and to be served by the
// caller.
func (fs *flights[T]) leave(id string) (next *round[T]) {
	home := fs.home(id)
	home.mu.Lock()
	defer home.mu.Unlock()
	if next = home.asking[id]; next == nil {
		delete(home.asking, id) // unless resolve has
	} else {
		home.asking[id] = nil
	}
	return next
}

// resolve ends a request that led to a flight which has not begun: those who
// gathered meanwhile board it.
func (fs *flights[T]) resolve(id string, s seat[T]) {
	home := fs.home(id)
	home.mu.Lock()
	next := home.asking[id]
	delete(home.asking, id)
	if next != nil {
		s.joined++
	}
	home.mu.Unlock()
	if next != nil {
		next.seat = s
		close(next.done)
	}
}

// share is consult together with others who want id.
func (k *Cache[T]) share(ctx context.Context, id string, load Loader[T], o *outcome[T]) {
	s, r := k.under.enter(ctx, id, load)
	switch {
	case s.flight != nil:
		o.seat = s
	case r == nil:
		if k.consult(ctx, ctx, id, load, o); o.seat.flight == nil {
			k.finish(id)
		}
	default:
		select {
		case <-r.done:
			*o = r.outcome
		case <-ctx.Done():
			o.err = ctx.Err()
		}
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
	k.actOn(ctx, values, id, load, o, k.askInto(ctx, id, &o.a, &o.t))
}

// actOn is consult once the server was asked.
func (k *Cache[T]) actOn(ctx, values context.Context, id string, load Loader[T], o *outcome[T], err error) {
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
