package client

import (
	"sync"
	"time"
)

// runnerIdle is how long an unused runner stays, at least.
const runnerIdle = time.Second

// runners holds the idle goroutines that run requests for callers with a deadline. A new goroutine for each request
// would spend more CPU on growing its stack than on a cache hit.
type runners struct {
	mu   sync.Mutex
	idle []chan func() // the most recently used is last
	// spare is the lowest length of idle since the last trim.
	spare    int
	trimming bool
}

// workOnRunner is like work, but reuses a goroutine.
func (c *Client) workOnRunner(f func()) bool {
	if tasks := c.runners.take(); tasks != nil {
		tasks <- f
		return true
	}
	return c.work(func() {
		for tasks, task := make(chan func(), 1), f; task != nil; task = <-tasks {
			if task(); !c.parkRunner(tasks) {
				return
			}
		}
	})
}

// take removes an idle runner, or returns nil.
func (r *runners) take() (tasks chan func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last := len(r.idle) - 1; last >= 0 {
		tasks, r.idle, r.spare = r.idle[last], r.idle[:last], min(r.spare, last)
	}
	return tasks
}

// parkRunner adds an idle runner. It returns false if the runner must exit instead, because the client is closed.
func (c *Client) parkRunner(tasks chan func()) bool {
	r := &c.runners
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.trimming {
		r.trimming = c.work(func() {
			for more := true; more; {
				more = r.trim(!sleep(c.life, runnerIdle))
			}
		})
	}
	if r.trimming {
		r.idle = append(r.idle, tasks)
	}
	return r.trimming
}

// trim ends the runners that were not needed since its last call, or all idle ones. It reports whether any remain.
func (r *runners) trim(all bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if all {
		r.spare = len(r.idle)
	}
	for _, tasks := range r.idle[:r.spare] {
		close(tasks)
	}
	r.idle = r.idle[r.spare:]
	r.spare, r.trimming = len(r.idle), len(r.idle) > 0
	return r.trimming
}
