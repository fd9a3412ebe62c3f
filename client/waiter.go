package client

import (
	"context"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// watchAfter is how long a call waits before its context and its timeout are watched.
// Most replies arrive sooner, so that their calls allocate nothing for either.
const watchAfter = 10 * time.Millisecond

// waiters recycles the waiters of a client.
type waiters struct {
	idle    sync.Pool
	watched atomic.Int32 // calls that have waited for watchAfter and still wait
}

// waiter is the context that rueidis gets for a call on the caller's goroutine. It ends with the
// caller's context, or with os.ErrDeadlineExceeded at the command timeout.
type waiter struct {
	home     *waiters
	timer    *time.Timer   // runs watch
	returned chan struct{} // closed if the call returns after watch has started
	done     chan struct{}
	err      error // set before done is closed

	caller     context.Context
	own        io.Closer
	cancelable bool
	timeout    time.Duration // left when watch starts
}

// start returns a waiter for one call. If the call has a connection of its own, ending the waiter closes it.
func (ws *waiters) start(ctx context.Context, timeout time.Duration, own io.Closer) *waiter {
	delay := min(watchAfter, timeout)
	deadline, limited := ctx.Deadline()
	if limited {
		delay = min(delay, time.Until(deadline)/allowanceShare)
	}
	w, _ := ws.idle.Get().(*waiter)
	if w == nil {
		w = &waiter{home: ws, returned: make(chan struct{}), done: make(chan struct{})}
	}
	w.caller, w.own, w.cancelable, w.timeout = ctx, own, own == nil && (limited || ctx.Done() != nil), timeout-delay
	if w.timer == nil {
		w.timer = time.AfterFunc(delay, w.watch)
	} else {
		w.timer.Reset(delay)
	}
	return w
}

func (w *waiter) watch() {
	w.home.watched.Add(1)
	defer w.home.watched.Add(-1)
	timer := time.NewTimer(w.timeout)
	defer timer.Stop()
	select {
	case <-w.returned:
		return
	case <-w.caller.Done():
		w.err = w.caller.Err()
	case <-timer.C:
		w.err = os.ErrDeadlineExceeded
	}
	close(w.done)
	if w.own != nil {
		w.own.Close()
	}
}

// stop releases w once its call has returned, and reports whether w had ended.
func (w *waiter) stop() (aborted bool) {
	if w.timer.Stop() {
		w.caller, w.own = nil, nil
		w.home.idle.Put(w)
		return false
	}
	close(w.returned)
	return w.Err() != nil
}

// Deadline selects the mode of rueidis. With a deadline, a call that is alone on its connection reads the
// reply itself, which is faster but ignores Done. rueidis then applies the command timeout.
func (w *waiter) Deadline() (time.Time, bool) { return farFuture, !w.cancelable }

var farFuture = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

func (w *waiter) Done() <-chan struct{} { return w.done }

func (w *waiter) Err() error {
	select {
	case <-w.done:
		return w.err
	default:
		return nil
	}
}

type waiterKey struct{}

// Value lets the dialer recognize a waiter.
func (w *waiter) Value(key any) any {
	if key == (waiterKey{}) {
		return w
	}
	return nil
}
