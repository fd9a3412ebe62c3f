package shard

import (
	"math"
	"sync"

	"github.com/cachedserver/cached/server/engine"
)

// tasks is work beside the loops: of timers, and of goroutines that were begun for one
// thing. It may touch the keyspace, so whoever closes that must wait for it.
type tasks struct {
	mu     sync.Mutex
	closed bool           // guarded by mu
	work   sync.WaitGroup // added to under mu

	workers *engine.Workers // made by the first task; as many as there are tasks, which may wait for each other
}

// begin has a goroutine run that close waits for; false: it is too late.
func (ts *tasks) begin(f func()) bool {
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
func (ts *tasks) run(f func()) {
	if ts.enter() {
		defer ts.work.Done()
		f()
	}
}

func (ts *tasks) enter() bool {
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

// close waits for what has begun; nothing begins after it.
func (ts *tasks) close() {
	ts.mu.Lock()
	ts.closed = true
	ts.mu.Unlock()
	ts.work.Wait()
	if ts.workers != nil {
		ts.workers.Wait()
	}
}
