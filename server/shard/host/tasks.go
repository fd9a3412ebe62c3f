package host

import (
	"math"
	"sync"

	"github.com/cachedserver/cached/server/engine"
)

// Tasks tracks background goroutines and timer callbacks. They may use the keyspace, so it must be closed after them.
type Tasks struct {
	mu     sync.Mutex
	closed bool           // guarded by mu
	work   sync.WaitGroup // added to under mu

	workers *engine.Workers // created lazily; unlimited, because tasks may wait for each other
}

// Go calls f on another goroutine. After Close, it returns false instead.
func (ts *Tasks) Go(f func()) bool {
	if !ts.enter() {
		return false
	}
	ts.workers.Go(func() {
		defer ts.work.Done()
		f()
	})
	return true
}

// Run is like Go, but uses the caller's goroutine.
func (ts *Tasks) Run(f func()) {
	if ts.enter() {
		defer ts.work.Done()
		f()
	}
}

func (ts *Tasks) enter() bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.closed {
		return false
	}
	if ts.workers == nil {
		ts.workers = engine.NewWorkers(math.MaxInt32)
	}
	ts.work.Add(1)
	return true
}

// Close refuses new tasks and waits for the running ones.
func (ts *Tasks) Close() {
	ts.mu.Lock()
	ts.closed = true
	ts.mu.Unlock()
	ts.work.Wait()
	if ts.workers != nil {
		ts.workers.Wait()
	}
}
