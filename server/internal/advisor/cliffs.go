package advisor

import (
	"math"

	"github.com/cachedserver/cached/server/advice"
)

// A sample holds slightly more or less than its share of a working set, so each simulation in effect
// has a slightly wrong size. That matters where the curve is steep. This file estimates how much.

const (
	capacityError = 0.03 // relative error of a node's estimated capacity
	keysPerRead   = 128  // records that probe visits per sampled read, on average

	// A policy that leads LRU by this much keeps part of a recurring scan. In TestSurvey, its
	// simulation underestimates that part by almost the same amount.
	scanLead = 0.10
	lruCurve = 1 // index in standardPolicies
)

// sizeError returns the relative error of a size that is estimated from a number of sampled keys.
// It includes two standard deviations.
func sizeError(keys, rate float64) float64 {
	return capacityError + 2*math.Sqrt((1-rate)/max(keys, 1))
}

// calibrate moves the simulated capacities one step towards the size that reproduces the real misses. Without it, an
// unlucky sample would stay unreliable forever. It corrects no more than the sampling error can explain.
func (m *model) calibrate(baseline int) {
	const tolerance, step = 0.02, 0.05
	sum, s := m.window.sum(), m.sims[baseline]
	whole, latest := sum.modelError(baseline), m.window.closed[len(m.window.closed)-1].modelError(baseline)
	if m.window.periods > 1 && s.Filled() && (min(whole, latest) > tolerance || max(whole, latest) < -tolerance) {
		limit := sizeError(float64(max(s.Len(), minSampledKeys))/2, m.rate) // unequal sizes count as fewer keys
		m.excess = min(max(m.excess-math.Copysign(step, whole), -limit), limit)
	}
}

// probe measures the reuse distance of some reads, which is the size of the keys used since the
// previous use of k. It counts the reads whose distance is too close to a capacity to be sure of the result.
func (m *model) probe(k *key) {
	every := uint64(len(m.keys.list)/keysPerRead + 1)
	if mix(uint64(m.uses))>>32%every != 0 || k.cause(m.now) != evicted {
		return
	}
	var bytes, squares float64
	for i := range m.keys.list {
		if o := &m.keys.list[i]; m.uses-o.used <= m.uses-k.used && o.cause(m.now) == evicted {
			bytes, squares = bytes+float64(o.size), squares+float64(o.size)*float64(o.size)
		}
	}
	margin := bytes * sizeError(bytes*bytes/max(squares, 1), m.rate) // unequal sizes count as fewer keys
	for i, capacity := range m.capacity {
		switch spare := capacity*m.rate - bytes; {
		case math.Abs(spare) > margin:
		case spare >= 0:
			m.window.open.narrowHits[i] += float64(every) / m.rate
		default:
			m.window.open.narrowMisses[i] += float64(every) / m.rate
		}
	}
}

// addRanges sets the range of each point whose error may exceed maxModelError.
func (m *model) addRanges(curves []advice.Curve, sum *counts, baseline int) {
	reads := float64(sum.reads())
	for i, s := range m.sims[:m.firstGuard()] {
		points, size := &curves[i/numSizes].Points, i%numSizes
		if i == baseline || m.capacity[size] == 0 {
			continue
		}
		ratio := points[size].HitRatio
		var steep float64
		if s.Filled() { // a scan-resistant policy turns a cliff into a slope, far from the reuse distance
			below, above := points[max(size-1, 0)].HitRatio, points[min(size+1, numSizes-1)].HitRatio
			steep = max(2*(ratio-below), above-ratio, 0) * sizeError(float64(s.Len()), m.rate)
		}
		down, up := sum.narrowHits[size]/reads, sum.narrowMisses[size]/reads
		if cliff := down + up; cliff > max(4*steep, 2*maxModelError) { // a policy need not drop exactly where LRU does
			down, up = cliff, cliff
		}
		if ratio-curves[lruCurve].Points[size].HitRatio > scanLead {
			up = max(up, scanLead)
		}
		low, high := max(ratio-max(down, steep), 0), min(ratio+max(up, steep), 1)
		if max(ratio-low, high-ratio) > maxModelError {
			points[size].Range = advice.Range{Low: rounded(low), High: rounded(high)}
		}
	}
}
