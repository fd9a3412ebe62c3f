package eviction

import "math"

// Forecaster is implemented by policies whose Coldness is a forecast: the complement of the current
// tick less the time that the victim is expected to stay unused.
type Forecaster interface {
	// Advance sets the current tick, which an instance without accesses cannot know otherwise.
	// Call it before Victim and Coldness, because it may change both.
	Advance(tick uint64)

	// Turnover returns the complement of the tick since which about Len entries were added.
	// Unlike Coldness, it dates the entries. It returns 0 if there are none.
	Turnover() uint64
}

// A clock turns waiting times into coldness.
type clock struct {
	accessed uint64 // the tick of the latest access
	advanced uint64 // the latest tick passed to Advance
}

func (c *clock) access(tick uint64) { c.accessed = max(c.accessed, tick) }

func (c *clock) now() uint64 { return max(c.accessed, c.advanced) }

// age returns the ticks since the n-th last event of t.
func (c *clock) age(t *turnover, n int) float64 { return c.since(t.tickOf(n)) }

func (c *clock) since(tick uint64) float64 { return float64(c.now() - min(tick, c.now())) }

// coldness returns the complement of the tick that lies wait before now. Waits beyond half of
// the clock's value are compressed, so that they keep their order if ticks start at 0.
func (c *clock) coldness(wait float64) uint64 {
	if half := float64(c.now() / 2); wait > half {
		return ^uint64(half * half / wait)
	}
	return ^(c.now() - uint64(wait))
}

// A demand is the moving average of the share of additions that bring back a recently evicted key.
// It is near 0 in an instance that takes a bulk load, and near 1 in one that evicts a hot set.
type demand float64

const (
	leastDemand = 0.005 // limits the forecast if no key returns
	// The average covers twice as many additions as there are entries, within these limits.
	minDemandWindow, maxDemandWindow = 256, 8192
)

// added records an addition to n entries.
func (d *demand) added(returned bool, n int) {
	step := 1 / demand(min(max(2*n, minDemandWindow), maxDemandWindow))
	*d -= *d * step
	if returned {
		*d += step
	}
}

// wait returns the expected time until a victim is requested, given the time in which the instance turns over.
// The square root damps a feedback: an instance that shrinks remembers fewer keys, and so sees fewer return.
func (d demand) wait(turnover float64) float64 {
	return turnover * math.Sqrt(float64((1-d)/(d+leastDemand)))
}
