package engine

import (
	"sync"
	"time"
)

// Workers run what may take longer than a network loop can wait: a bounded
// number of goroutines, started on demand and gone when idle.
//
// A goroutine that has done its job stays for a while, and takes the next one. A new one would have to grow its
// stack first: for a short script that costs as much as running it.
type Workers struct {
	slots chan struct{}
	jobs  sync.WaitGroup

	mu    sync.Mutex
	idle  []chan func() // guarded by mu; the last has worked last
	timer *time.Timer   // guarded by mu; ends those that are idle then; nil: it does not run
}

const (
	maxIdle = 256
	idleFor = time.Second // at most
)

// NewWorkers returns a pool of at most n jobs at a time.
func NewWorkers(n int) *Workers {
	return &Workers{slots: make(chan struct{}, max(n, 1))}
}

// Go runs job on a worker. Never blocks: a job waits for its turn in a
// goroutine of its own, so their number is bounded by the parked sessions.
func (w *Workers) Go(job func()) {
	w.jobs.Add(1)
	w.mu.Lock()
	last := len(w.idle) - 1
	if last < 0 {
		w.mu.Unlock()
		go w.work(job)
		return
	}
	next := w.idle[last]
	w.idle = w.idle[:last]
	w.mu.Unlock()
	next <- job
}

// work runs a job, and those that it is given afterwards.
func (w *Workers) work(job func()) {
	next := make(chan func(), 1)
	for ; job != nil; job = <-next {
		w.slots <- struct{}{}
		job()
		<-w.slots
		w.rest(next)
		w.jobs.Done()
	}
}

// rest makes a worker idle, or ends it if enough are.
func (w *Workers) rest(next chan func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.idle) == maxIdle {
		close(next)
		return
	}
	w.idle = append(w.idle, next)
	if w.timer == nil {
		w.timer = time.AfterFunc(idleFor, w.endIdle)
	}
}

func (w *Workers) endIdle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, next := range w.idle {
		close(next)
	}
	if w.timer != nil {
		w.timer.Stop()
	}
	w.idle, w.timer = nil, nil
}

// Wait returns when all jobs are done, and ends the workers. No job may be added meanwhile.
func (w *Workers) Wait() {
	w.jobs.Wait()
	w.endIdle()
}

// Blocked calls wait from within a job, and lets another job run in the meantime.
func (w *Workers) Blocked(wait func()) {
	<-w.slots
	wait()
	w.slots <- struct{}{}
}
