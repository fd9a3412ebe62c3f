package advisor

import (
	"math/bits"
	"slices"
	"time"
)

// counts describes a period. The float64 fields are estimates for all keys, scaled up from the sample.
type counts struct {
	elapsed      time.Duration
	hits, misses int64 // exact
	sampled      int64 // reads that were simulated
	taken, lost  int64 // accesses that did and did not fit into the taps

	causes    [numCauses]float64 // real misses
	simMisses [maxSims]float64
	growth    [maxSims]float64 // in keys

	firstHits                float64           // of keys that are older than the sample
	narrowHits, narrowMisses [numSizes]float64 // see probe
}

func (c *counts) reads() int64 { return c.hits + c.misses }

func (c *counts) realMisses() (sum float64) {
	for _, n := range c.causes {
		sum += n
	}
	return sum
}

// modelError returns by how much a simulation's hit ratio exceeds the real one for the same keys.
func (c *counts) modelError(sim int) float64 {
	return (c.realMisses() - c.simMisses[sim]) / float64(max(c.reads(), 1))
}

func (c *counts) addMisses(sims uint32, weight float64) {
	for ; sims != 0; sims &= sims - 1 {
		c.simMisses[bits.TrailingZeros32(sims)] += weight
	}
}

// window holds the counts of the recent periods. It advances with the traffic, because a cache
// adapts to a new workload after a number of requests and not after a time.
type window struct {
	open    counts
	closed  []counts
	periods int // that were ever closed
}

const (
	windowPeriods = 6
	minPeriod     = 500 * time.Millisecond
	maxPeriod     = 10 * time.Minute
)

// advance closes the open period if it has the given number of sampled reads, or is old. It reports whether it did.
func (w *window) advance(sampled int64) bool {
	c := &w.open
	if c.reads() >= minReads && (c.sampled >= sampled && c.elapsed >= minPeriod || c.sampled >= minSampledReads && c.elapsed >= maxPeriod) {
		// A new window covers only the later half of its periods, because the first ones are the warm-up.
		if w.periods++; len(w.closed) == windowPeriods || len(w.closed) > (w.periods-1)/2 {
			w.closed = slices.Delete(w.closed, 0, 1)
		}
		w.closed, w.open = append(w.closed, *c), counts{}
		return true
	}
	return false
}

func (w *window) sum() counts {
	sum := w.open
	for _, c := range w.closed {
		sum.elapsed += c.elapsed
		sum.hits += c.hits
		sum.misses += c.misses
		sum.sampled += c.sampled
		sum.taken += c.taken
		sum.lost += c.lost
		for i, n := range c.causes {
			sum.causes[i] += n
		}
		sum.firstHits += c.firstHits
		for i := range numSizes {
			sum.narrowHits[i] += c.narrowHits[i]
			sum.narrowMisses[i] += c.narrowMisses[i]
		}
		for i := range maxSims {
			sum.simMisses[i] += c.simMisses[i]
			sum.growth[i] += c.growth[i]
		}
	}
	return sum
}
