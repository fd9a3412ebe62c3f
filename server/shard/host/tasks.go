package host

import (
	"math"
	"sync"

	"github.com/cachedserver/cached/server/engine"
)

// Tasks is work beside the loops: of timers, and of goroutines that were begun for one
// thing. It may touch the keyspace, so whoever closes that must wait for it.
type Tasks struct {
	mu     sync.Mutex
	closed bool           // guarded by mu
	work   sync.WaitGroup // added to under mu

	workers *engine.Workers // made by the first task; as many as there are tasks, which may wait for each other
}

// Go has a goroutine run that close waits for; false: it is too late.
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

// run is begin on the caller's goroutine, as a timer's.
func (ts *Tasks) run(f func()) {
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

// Close waits for what has begun; nothing begins after it.
func (ts *Tasks) Close() {
	ts.mu.Lock()
	ts.closed = true
	ts.mu.Unlock()
	ts.work.Wait()
	if ts.workers != nil {
		ts.workers.Wait()
	}
}
