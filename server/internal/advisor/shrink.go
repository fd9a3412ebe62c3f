package advisor

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/advice"
)

const (
	// The manual's minimums of maxmemory.
	standaloneMinimum = 32 << 20
	clusterMinimum    = 256 << 20

	maxPressure = 0.5 // leaves room for a higher peak, or for the replicas of a failed node
	growthDays  = 7
	maxSeparate = 0.001

	// Extra misses are harmless within both limits. At a high hit ratio, even a small loss
	// multiplies the load on the database.
	harmlessPerRead = 0.005
	harmlessPerMiss = 0.1
)

// shrink returns the smallest size that would have served the whole history, or the reason against halving.
func (h *history) shrink(c *cache) *advice.Shrink {
	s := &advice.Shrink{ObservedSeconds: int64(min(h.unbroken, historyLength).Seconds())}
	for size := range smallerSizes {
		var peak outcome
		for i := range h.intervals {
			peak.add(h.intervals[i].sizes[size])
		}
		if s.Obstacle = h.obstacle(c, size, peak); s.Obstacle != "" {
			continue
		}
		busiest := slices.MaxFunc(h.since(settlingTime), func(a, b interval) int { return cmp.Compare(a.reads, b.reads) })
		hits := busiest.reads - busiest.misses
		if peak.fill > safeFill {
			hits -= max(busiest.sizes[size].extraMisses, 0)
		}
		s.Memory, s.HitRatio = advice.Factors[size], rounded(max(hits, 0)/max(busiest.reads, 1))
		s.EvictedKeys, s.PeakEvictedKeys = int64(math.Ceil(c.evictedKeys(size))), int64(math.Ceil(peak.evictedKeys))
		break
	}
	return s
}

// obstacle returns the reason against a size, or "" if there is none.
func (h *history) obstacle(c *cache, size int, peak outcome) string {
	switch {
	case !strings.HasPrefix(c.policy, "allkeys-"):
		return "the policy " + c.policy + " protects keys from eviction"
	case advice.Factors[size]*float64(c.maxMemory) < float64(c.minimum):
		return "a node needs at least " + advice.Size(c.minimum)
	case h.partial:
		return "some nodes are unavailable"
	case peak.pressure > maxPressure:
		return "protected keys or prefix quotas would have too little room at their peak"
	case h.unbroken < day:
		return "a full day of traffic has not been observed yet"
	case h.projected(size, peak).pressure > maxPressure:
		return "the protected keys or the keys under a quota are still growing"
	case !slices.ContainsFunc(h.since(h.age-day), func(in interval) bool { return in.reads > 0 }):
		return "the last day had no reads"
	case peak.fill < 1 && h.projected(size, peak).fill > 1: // the effect of evictions is still unknown
		return "the data is still growing"
	case peak.fill <= safeFill: // nothing would have been evicted
		return ""
	}
	return h.lossObstacle(size)
}

// projected returns the peaks after the last day's growth has continued for growthDays.
func (h *history) projected(size int, peak outcome) outcome {
	last := h.intervals[len(h.intervals)-1]
	now, then := last.sizes[size], h.since(last.start - day)[0].sizes[size]
	peak.pressure += growthDays * max(now.pressure-then.pressure, 0)
	peak.fill += growthDays * max(now.fill-then.fill, 0)
	return peak
}

// lossObstacle checks the extra misses of each interval, because the interval that needs the
// most memory may not have the most reads.
func (h *history) lossObstacle(size int) (obstacle string) {
	var meanReads, meanMisses float64
	for _, in := range h.intervals {
		meanReads += in.reads / float64(len(h.intervals))
		meanMisses += in.misses / float64(len(h.intervals))
	}
	dayStart := h.since(h.age - day)[0].start
	for _, in := range h.intervals {
		// The means keep a single sampled miss in a quiet interval from deciding.
		harmless := min(harmlessPerRead*max(in.reads, meanReads), harmlessPerMiss*max(in.misses, meanMisses))
		switch extra := in.sizes[size].extraMisses; {
		case in.separate > maxSeparate:
			return "it would evict keys of prefixes with their own policy, which are not simulated"
		case extra > harmless && in.start >= settlingTime:
			return "it could lower the hit ratio at busy times"
		case extra+in.unknown > harmless && in.start >= dayStart:
			obstacle = "the simulation does not cover all reads of the last day"
		}
	}
	return obstacle
}
