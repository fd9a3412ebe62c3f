package advisor

import (
	"slices"

	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/eviction/sim"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/store"
)

// standardPolicies are always simulated. The configured policy is added if it is another one.
var standardPolicies = [...]string{"allkeys-adaptive", "allkeys-lru", "allkeys-lfu", "allkeys-fifo"}

const (
	numSizes = len(advice.Factors)
	maxSims  = (len(standardPolicies)+1)*numSizes + smallerSizes

	// learningInstances makes the adaptive policy learn faster, because a miniature sees few evictions.
	// With still larger steps, its hit ratio on a loop differs by ten points between samples.
	learningInstances = 4
)

// model holds the simulations of one sample of the keys. It reads no clock.
type model struct {
	policies []string
	sims     []*sim.Miniature // by policy, then by size; the guards follow
	keys     keyTable
	maxKeys  int
	rate     float64
	capacity [numSizes]float64 // of the whole cache, in uncompressed bytes
	excess   float64           // by which the sample exceeds its share of the working set; see calibrate
	now      int64             // of the latest access
	uses     uint32            // counts the accesses, and may wrap around

	guardCapacity [smallerSizes]float64

	// Decaying counts of the misses of formerly stored keys, and of the writes that followed them.
	refillable, refilled float64

	window window
}

func policiesWith(policy string) []string {
	if slices.Contains(standardPolicies[:], policy) {
		return standardPolicies[:]
	}
	return append(standardPolicies[:], policy)
}

func newModel(policy string, rate float64) *model {
	m := &model{policies: policiesWith(policy), rate: rate, keys: keyTable{ids: map[uint64]uint16{}}}
	for i := range m.firstGuard() {
		m.addSim(m.policies[i/numSizes])
	}
	m.resetGuards(policy)
	return m
}

func (m *model) addSim(policy string) {
	hashOf := func(id uint16) uint64 { return mix(m.keys.list[id].hash) }
	s, err := sim.NewMiniature(policy, eviction.Options{Instances: learningInstances}, hashOf)
	if err != nil {
		panic(err) // the keyspace uses this policy
	}
	m.sims = append(m.sims, s)
}

// baseline returns the index of the simulation of a policy at the current size.
func (m *model) baseline(policy string) int {
	return slices.Index(m.policies, policy)*numSizes + advice.Current
}

func (m *model) resize() {
	for i, s := range m.guards() {
		s.Resize(int64(m.rate*m.guardCapacity[i]), m.now)
	}
	for i, s := range m.sims[:m.firstGuard()] {
		s.Resize(int64(m.rate*m.capacity[i%numSizes]), m.now)
	}
}

// lowerRate shrinks the sample. The remaining keys keep their state.
func (m *model) lowerRate(rate float64) {
	m.rate = rate
	for id, k := range m.keys.all {
		if !store.Sampled(k.hash, rate) {
			m.delete(id)
			m.keys.remove(id)
		}
	}
	m.resize()
}

func (m *model) delete(id uint16) {
	for _, s := range m.sims {
		s.Delete(id)
	}
}

// lacking returns a bit for each simulation that does not hold a key.
func (m *model) lacking(id uint16) (sims uint32) {
	for i, s := range m.sims {
		if !s.Holds(id, m.now) {
			sims |= 1 << i
		}
	}
	return sims
}

func (m *model) allSims() uint32 { return 1<<len(m.sims) - 1 }

// freeKeys frees at least a tenth of the key table, if necessary by lowering the rate.
func (m *model) freeKeys() {
	for id := range m.keys.all {
		if m.lacking(id) == m.allSims() {
			m.keys.retire(id)
		}
	}
	for len(m.keys.ids) > m.maxKeys*9/10 {
		m.lowerRate(0.9 * m.rate)
	}
}

func (m *model) bytes() int64 {
	n := m.keys.bytes()
	for _, s := range m.sims {
		n += s.Bytes()
	}
	return int64(n)
}
