package advisor

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/eviction/sim"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/store"
)

// cache describes the simulated keys of all nodes. Sizes are uncompressed, and count each key once.
type cache struct {
	policy    string
	fromRule  bool // see simulatedPolicy
	maxMemory int64
	budget    int64 // bytes that the advisor may use
	capacity  [numSizes]float64
	dataset   float64
	meanSize  float64 // of an entry

	totalMemory int64 // of all nodes
	minimum     int64 // the smallest maxmemory to recommend
	keys        float64
	rules       ruleUsage
}

// evictedKeys returns the number of keys that do not fit into a smaller size.
func (c *cache) evictedKeys(size int) float64 { return c.keys * c.rules.Evicted[size] }

// round is the traffic of all nodes since the previous round.
type round struct {
	elapsed            time.Duration
	hits, misses, lost int64
	accesses           []store.Access
	partial            bool // lacks a node, or the nodes' ruleUsage
	late               bool // more time has passed than elapsed
}

const (
	// The memory of a model is about fixedBytes, plus bytesPerEntry for each policy and each
	// entry that a simulation of the current size holds.
	fixedBytes    = 256 << 10
	bytesPerEntry = 510
	keysPerEntry  = 7 // records in the key table

	// The rate keeps within cheapRate and cheapAccesses, unless the cache would have too small a sample when full.
	cheapRate     = 1.0 / 64
	cheapAccesses = 2000 // per second

	// A larger sample starts empty, so the rate is raised only if it stays too low by raiseFactor.
	raiseFactor = 2.5
	raiseRounds = 20

	readsPerEntry = 3 // sampled reads in a period of the window
)

// predictor fits a model to the cache's size and traffic.
type predictor struct {
	model   *model
	cache   cache
	history history
	peak    float64 // accesses per second; decays slowly
	sparse  int     // consecutive busy rounds in which the rate was too low
}

// entries returns the number of entries that the budget allows at the current size.
func (c *cache) entries() float64 {
	return float64(max(c.budget-fixedBytes, fixedBytes/2)) / float64(bytesPerEntry*len(policiesWith(c.policy)))
}

func (p *predictor) wantedRate() float64 {
	c := &p.cache
	full := max(c.capacity[advice.Current], c.capacity[advice.Quadruple]/5, 1) / c.meanSize
	// A cache that is mostly empty would have almost no keys in the sample of a full one.
	affordable := c.entries() / min(full, max(8*c.dataset/c.meanSize, 1))
	cheap := min(cheapRate, cheapAccesses/max(p.peak, 1))
	return min(1, affordable, max(cheap, c.entries()/full))
}

// observe advances the model by one round. The next round must be sampled at p.model.rate.
func (p *predictor) observe(c cache, r round) {
	reconfigured := c.policy != p.cache.policy || c.maxMemory != p.cache.maxMemory
	if p.model != nil && c.policy != p.cache.policy {
		p.model.resetGuards(c.policy)
	}
	p.cache = c
	if m := p.model; m != nil && r.elapsed > 0 {
		accesses := max(float64(r.hits+r.misses), float64(int64(len(r.accesses))+r.lost)/m.rate)
		p.peak = max(p.peak*(1-r.elapsed.Hours()), accesses/max(r.elapsed, busyPeriod).Seconds())
	}
	rate := p.wantedRate()
	restart := p.mustRestart(rate, r)
	if restart {
		p.model, p.sparse = newModel(c.policy, rate), 0
	}
	m := p.model
	for i, capacity := range c.capacity {
		m.capacity[i] = capacity * (1 + m.excess)
	}
	m.maxKeys = min(int(keysPerEntry*c.entries()), sim.MaxMiniatureKeys)
	if rate < 0.9*m.rate {
		m.lowerRate(rate)
	}
	for i := range m.guardCapacity {
		m.guardCapacity[i] = c.guardCapacity(i, m.rate)
	}
	baseline := m.sims[m.baseline(c.policy)]
	filled := baseline.Filled()
	m.resize()
	p.history.record(&c, r, m.judge(r, c.policy))
	if restart || reconfigured || baseline.Filled() != filled {
		m.window = window{} // the earlier reads describe another cache
		return
	}
	open := &m.window.open
	open.elapsed += r.elapsed
	open.hits += r.hits
	open.misses += r.misses
	open.taken += int64(len(r.accesses))
	open.lost += r.lost
	if m.window.advance(int64(max(readsPerEntry*baseline.Len(), minSampledReads))) {
		m.calibrate(m.baseline(c.policy))
	}
}

func (p *predictor) mustRestart(rate float64, r round) bool {
	m := p.model
	if m == nil || !slices.Contains(m.policies, p.cache.policy) || m.bytes() > p.cache.budget+fixedBytes {
		return true
	}
	largest := m.sims[advice.Quadruple]
	if rate < raiseFactor*m.rate || raiseFactor*float64(largest.Len()) > float64(m.maxKeys) {
		p.sparse = 0
	} else if r.hits+r.misses > 0 {
		p.sparse++
	}
	return p.sparse >= raiseRounds
}
