package advisor

import (
	"fmt"
	"math"

	"github.com/cachedserver/cached/server/advice"
)

const (
	minReads        = 10_000
	minSampledReads = 2000
	minSampledKeys  = 100
	minSampledMiss  = 50   // misses that are needed to report their causes
	maxModelError   = 0.03 // of the hit ratio
	maxLost         = 0.05 // share of the sampled accesses
	warmingGrowth   = 0.01 // new keys per read, above which a simulation is still filling
)

// report returns the predictions, or the reason why there are none.
func (p *predictor) report() *advice.Report {
	m, c, sum := p.model, &p.cache, p.model.window.sum()
	reads, baseline := float64(max(sum.reads(), 1)), m.baseline(c.policy)
	realMisses := sum.realMisses()
	r := advice.NewReport(advice.Collecting, "")
	r.Policy, r.MaxMemory, r.SampleRate, r.SampledKeys = c.policy, c.maxMemory, m.rate, len(m.keys.ids)
	r.FromRule = c.fromRule
	r.Reads, r.HitRatio = sum.reads(), rounded(float64(sum.hits)/reads)
	r.PeriodSeconds, r.Shrink = int64(math.Ceil(sum.elapsed.Seconds())), p.history.shrink(c)
	r.ExemptShare = rounded(min(c.rules.Protected+c.rules.Separate, 1))
	r.ModelError = rounded(sum.modelError(baseline))

	// If the data fits into the smallest size, the curves are flat however small the sample is.
	fits := c.dataset < c.capacity[advice.Quarter]
	full := c.dataset > 0.9*c.capacity[advice.Current]
	switch {
	case r.Reads < minReads:
		r.Note = fmt.Sprintf("Too little data: a prediction needs at least %d reads, and has %d so far.", minReads, r.Reads)
	case !fits && (sum.sampled < minSampledReads || r.SampledKeys < minSampledKeys):
		r.Note = fmt.Sprintf("Too little data: the sample has %d reads and %d keys, and needs %d and %d.", sum.sampled, r.SampledKeys, minSampledReads, minSampledKeys)
	case full && !m.sims[baseline].Filled() && sum.growth[baseline] > warmingGrowth*reads:
		r.Note = "Too little data: the cache is full, but its simulation is still filling."
	case !fits && float64(sum.lost) > maxLost*float64(sum.taken):
		r.State, r.Note = advice.Unreliable, "No prediction: the simulation could not keep up with the recent traffic."
	case math.Abs(r.ModelError) > maxModelError:
		r.State = advice.Unreliable
		r.Note = fmt.Sprintf("No prediction: the simulation of the current size is off by %.1f points. "+
			"Possible causes are a recent restart or resize, several quotas or policies, and a few very large values.", 100*math.Abs(r.ModelError))
	default:
		r.State, r.Curves = advice.Ready, p.curves(&sum)
	}
	if r.State != advice.Collecting && realMisses*m.rate >= minSampledMiss {
		share := func(why cause) float64 { return rounded(sum.causes[why] / realMisses) }
		r.Misses = &advice.Misses{NeverStored: share(neverStored), Expired: share(expired), Evicted: share(evicted), Invalidated: share(invalidated)}
		if ratio := realMisses / float64(sum.misses); ratio < 0.7 || ratio > 1.4 {
			r.AddNote("A few keys cause many of the misses, so the shares of the causes are imprecise.")
		}
	}
	return r
}

// curves adds the difference between each simulation and the baseline to the measured hit ratio. A hot
// key behaves alike in all simulations, so it cancels out whether or not it is in the sample.
func (p *predictor) curves(sum *counts) []advice.Curve {
	m, reads := p.model, float64(sum.reads())
	curves, baseline := make([]advice.Curve, len(m.policies)), m.baseline(p.cache.policy)
	for i := range m.firstGuard() {
		curve, size := &curves[i/numSizes], i%numSizes
		hits := float64(sum.hits) + sum.simMisses[baseline] - sum.simMisses[i]
		if m.capacity[size] == 0 { // the node's overhead would take all memory
			hits = 0
		}
		curve.Policy = m.policies[i/numSizes]
		curve.Points[size] = advice.Point{
			Memory: advice.Factors[size], MaxMemory: int64(advice.Factors[size] * float64(p.cache.maxMemory)),
			HitRatio: rounded(min(max(hits/reads, 0), 1)),
			Warming:  sum.growth[i] > warmingGrowth*reads && (!m.sims[i].Filled() || sum.growth[i]*m.rate > float64(m.sims[i].Len())/5),
		}
		if size < smallerSizes {
			curve.Points[size].EvictedKeys = int64(math.Ceil(p.cache.evictedKeys(size)))
		}
	}
	m.addRanges(curves, sum, baseline)
	return curves
}

func rounded(ratio float64) float64 { return math.Round(ratio*1e4) / 1e4 }
