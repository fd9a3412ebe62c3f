// Package autoscale decides how many workers a job queue needs.
//
// A Controller adds workers as soon as jobs pile up or grow old. It removes only workers that a whole period has not
// needed. A short queue alone is no reason to remove one, because the queue may be short thanks to that worker.
//
// The package only computes. Package shop measures the queues, and package stack starts and stops the processes.
package autoscale

import (
	"fmt"
	"time"
)

const (
	// jobsPerWorker is the number of waiting jobs that justifies another worker.
	jobsPerWorker = 4
	// maxAge is the age of the oldest job that justifies another worker, however few jobs wait.
	maxAge = 5 * time.Second
	// startup is how long new workers get to show an effect before more are added.
	startup = 2 * time.Second
)

// Limits configure a Controller.
type Limits struct {
	Min, Max  int
	DownAfter time.Duration // how long a worker must have been spare before it is removed
}

// Validate returns an error if a Controller cannot work within the limits.
func (l Limits) Validate() error {
	if l.Min < 1 || l.Max < l.Min {
		return fmt.Errorf("invalid range of %d to %d workers; --min-workers must be at least 1 and at most --max-workers", l.Min, l.Max)
	}
	if l.DownAfter <= 0 {
		return fmt.Errorf("invalid --scale-down-after %s; use a positive duration", l.DownAfter)
	}
	return nil
}

// Clamp returns the allowed number that is closest to workers.
func (l Limits) Clamp(workers int) int { return min(max(workers, l.Min), l.Max) }

// Backlog is the state of the queue at one moment.
type Backlog struct {
	Waiting int           // jobs that no worker has taken
	Busy    int           // workers that have a job
	Oldest  time.Duration // age of the oldest unfinished job
}

// Controller holds the recent history of one queue.
type Controller struct {
	limits Limits

	added      time.Time // when it last added workers
	spareSince time.Time // there has been a spare worker in every observation since then
	peak       int       // the most workers that any of those observations needed
}

// New returns a Controller without history, which therefore removes no worker for Limits.DownAfter.
func New(limits Limits, now time.Time) *Controller {
	return &Controller{limits: limits, spareSince: now}
}

// Decide returns the number of workers that the queue should have, given the current number.
func (c *Controller) Decide(now time.Time, current int, b Backlog) int {
	current = c.limits.Clamp(current)
	needed := b.Busy + b.Waiting/jobsPerWorker
	if b.Waiting > 0 && b.Oldest > maxAge {
		needed = max(needed, current+1)
	}
	needed = c.limits.Clamp(needed)

	if needed >= current {
		c.spareSince, c.peak = now, 0
		if needed == current || now.Sub(c.added) < startup {
			return current
		}
		c.added = now
		return needed
	}

	c.peak = max(c.peak, needed)
	if now.Sub(c.spareSince) < c.limits.DownAfter {
		return current
	}
	wanted := c.peak
	c.spareSince, c.peak = now, 0
	return wanted
}
