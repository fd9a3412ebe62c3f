// Package jobledger checks job queues by what their clients receive. A Ledger records jobs, outages and failed
// requests, and a Workload fills it by running producers and workers on every node.
//
// Every acknowledged job must be received exactly once. The only exception is a job that may have been popped for
// a worker of a failed node before the failure could be detected. Clients of other nodes must see no error.
package jobledger

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"
)

// Ledger is the record of one run. It is safe for concurrent use.
type Ledger struct {
	window time.Duration
	began  time.Time

	mu         sync.Mutex // guards the fields below
	jobs       []job      // by ID, and so in the order of their pushes
	outages    []*outage  // oldest first
	failures   []Failure
	violations []string
}

type job struct {
	queue                 string
	size                  int
	pushed                time.Duration // when the push started
	acknowledged, refused bool
	received              int
}

type outage struct {
	node     int
	from, to time.Duration
	graceful bool
}

// Outcome is how a request failed.
type Outcome int

// The outcomes of a failed request.
const (
	Refused      Outcome = iota // an error says that it had no effect
	Disconnected                // the connection ended without a reply
	Unknown                     // any other error
)

// Failure is a request that did not get its real reply.
type Failure struct {
	Node    int
	Queue   string
	Pops    int           // the number of jobs that it may have taken
	Began   time.Duration // from Ledger.Now
	Outcome Outcome
	Text    string

	ended time.Duration
}

// New returns an empty ledger. window is the time within which the cluster must detect that a node has failed.
func New(window time.Duration) *Ledger { return &Ledger{window: window, began: time.Now()} }

// Now returns the time since New.
func (l *Ledger) Now() time.Duration { return time.Since(l.began) }

// Add returns the ID of a job that is about to be pushed.
func (l *Ledger) Add(queue string, size int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.jobs = append(l.jobs, job{queue: queue, size: size, pushed: l.Now()})
	return len(l.jobs) - 1
}

// Acknowledge records that a job's push has succeeded.
func (l *Ledger) Acknowledge(id int) { l.update(id, func(j *job) { j.acknowledged = true }) }

// Refuse records that a job's push was reported to have no effect.
func (l *Ledger) Refuse(id int) { l.update(id, func(j *job) { j.refused = true }) }

// Receive records that a worker has received a job, or that the job was still queued at the end.
func (l *Ledger) Receive(id, size int) {
	l.update(id, func(j *job) {
		if j.received++; size != j.size {
			l.violations = append(l.violations, fmt.Sprintf("job %d has %d bytes instead of %d", id, size, j.size))
		}
	})
}

func (l *Ledger) update(id int, change func(*job)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.jobs[id])
}

// Fail records a request that has just failed.
func (l *Ledger) Fail(f Failure) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.ended = l.Now()
	l.failures = append(l.failures, f)
}

// Outage records that a node is about to fail or to shut down. The outage lasts until end is called.
// A graceful outage permits disconnections and refusals, but no loss.
func (l *Ledger) Outage(node int, graceful bool) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := &outage{node: node, from: l.Now(), to: math.MaxInt64, graceful: graceful}
	l.outages = append(l.outages, o)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		o.to = l.Now()
	}
}

// AwaitDetection waits until the window of the latest outage has passed. No job that is added later may be lost.
func (l *Ledger) AwaitDetection() {
	l.mu.Lock()
	o := *l.outages[len(l.outages)-1]
	l.mu.Unlock()
	if !o.graceful {
		time.Sleep(o.from + l.window - l.Now())
	}
}

// Report is the result of Ledger.Check.
type Report struct {
	Acknowledged int
	Excused      int // jobs that were lost within the window
	Violations   []string
}

// String returns a summary in one line.
func (r Report) String() string {
	return fmt.Sprintf("%d jobs acknowledged, %d lost within the window, %d violations", r.Acknowledged, r.Excused, len(r.Violations))
}

func (r *Report) violate(format string, args ...any) {
	r.Violations = append(r.Violations, fmt.Sprintf(format, args...))
}

// Check evaluates the run. The queues must have been emptied with Receive.
func (l *Ledger) Check() Report {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := Report{Violations: slices.Clone(l.violations)}
	deadlines := l.checkFailures(&r)
	for id, j := range l.jobs {
		if j.acknowledged {
			r.Acknowledged++
		}
		what := fmt.Sprintf("job %d of %s (%d bytes, pushed at %v)", id, j.queue, j.size, j.pushed)
		switch {
		case j.received > 1:
			r.violate("%s was received %d times", what, j.received)
		case j.received == 1 && j.refused:
			r.violate("%s was received although its push was refused", what)
		case j.received == 0 && j.acknowledged:
			if i := slices.IndexFunc(deadlines[j.queue], func(d time.Duration) bool { return j.pushed < d }); i >= 0 {
				deadlines[j.queue] = deadlines[j.queue][i+1:]
				r.Excused++
			} else {
				r.violate("%s is lost", what)
			}
		}
	}
	return r
}

// checkFailures reports the failures that no outage explains. For each job that an unanswered pop on a failed
// node may have taken, it returns the time before which that job must have been pushed, sorted and by queue.
func (l *Ledger) checkFailures(r *Report) map[string][]time.Duration {
	deadlines := map[string][]time.Duration{}
	for _, f := range l.failures {
		var cause *outage
		for _, o := range l.outages {
			if o.node == f.Node && o.from <= f.ended && f.Began <= o.to {
				cause = o
			}
		}
		switch {
		case cause == nil || cause.graceful && f.Outcome == Unknown:
			r.violate("a request for %s on node %d, from %v to %v, failed: %s", f.Queue, f.Node, f.Began, f.ended, f.Text)
		case !cause.graceful && f.Outcome != Refused && f.Began < cause.from+l.window:
			deadlines[f.Queue] = append(deadlines[f.Queue], slices.Repeat([]time.Duration{cause.from + l.window}, f.Pops)...)
			slices.Sort(deadlines[f.Queue])
		}
	}
	return deadlines
}
