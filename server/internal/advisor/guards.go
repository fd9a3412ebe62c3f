package advisor

import "github.com/cachedserver/cached/eviction/sim"

// A guard is a pessimistic simulation of a smaller size with the configured policy. It lacks a
// safety margin of memory, so it also misses if the size is close to a cliff.

// safeFill is the share of a smaller capacity that advice relies on.
const safeFill = 0.8

// verdict compares the guards with the current size. It is scaled up to all keys.
type verdict struct {
	extraMisses [smallerSizes]float64
	unknown     float64 // accesses that were lost, and hits of keys that are older than the sample
}

func (m *model) firstGuard() int { return len(m.policies) * numSizes }

func (m *model) guards() []*sim.Miniature { return m.sims[m.firstGuard():] }

func (m *model) resetGuards(policy string) {
	m.sims = m.sims[:m.firstGuard()]
	for range smallerSizes {
		m.addSim(policy)
	}
}

// guardCapacity returns the capacity that a guard simulates. A small sample needs a wider margin.
func (c *cache) guardCapacity(size int, rate float64) float64 {
	room := c.capacity[size]
	return room * max(min(safeFill, 1-1.5*sizeError(room*rate/c.meanSize, rate)), 0)
}

// judge replays a round.
func (m *model) judge(r round, policy string) (v verdict) {
	before, after, baseline := m.window.open, &m.window.open, m.baseline(policy)
	v.unknown = float64(r.lost) / m.rate
	m.replay(r.accesses)
	v.unknown += after.firstHits - before.firstHits
	// The lower count keeps an error of the baseline from hiding a loss.
	current := min(after.simMisses[baseline]-before.simMisses[baseline], after.realMisses()-before.realMisses())
	for i := range v.extraMisses {
		guard := m.firstGuard() + i
		v.extraMisses[i] = after.simMisses[guard] - before.simMisses[guard] - current
	}
	return v
}
