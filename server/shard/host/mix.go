package host

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// mixSamplesPerStep is lower than samplesPerStep, because the counts are averaged over minutes.
const mixSamplesPerStep = 256

// sampler selects one in skipMask+1 requests.
type sampler struct{ skipMask atomic.Uint32 }

// sample returns how many requests the current one stands for, or 0 if it is not counted.
func (s *sampler) sample() int64 {
	mask := s.skipMask.Load()
	if mask != 0 && rand.Uint32()&mask != 0 {
		return 0
	}
	return int64(mask) + 1
}

func (s *sampler) halve() { s.skipMask.Store(s.skipMask.Load()<<1 | 1) }

// mixCounter counts commands by how a split would affect them. It samples separately from the loads,
// because it includes stale reads and forwarded transactions.
type mixCounter struct {
	sampler
	mu      sync.Mutex
	samples int
	counts  meta.Mix
}

// SampleMix returns the weight with which to pass a command to CountMix, or 0 to skip it. It always returns 0 unless
// the partition can be split.
func (d *Demand) SampleMix(db int) int64 {
	l := d.host.Layout().In(db)
	if !l.CanSplit() {
		return 0
	}
	return d.mix[l.Kind()].sample()
}

// CountMix adds a sample.
func (d *Demand) CountMix(kind layout.Kind, sample meta.Mix, weight int64) {
	m := &d.mix[kind]
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counts = m.counts.Plus(sample, float64(weight))
	if m.samples++; m.samples%mixSamplesPerStep == 0 {
		m.halve()
	}
}

func (m *mixCounter) take() (counts meta.Mix) {
	m.mu.Lock()
	defer m.mu.Unlock()
	counts, m.counts, m.samples = m.counts, meta.Mix{}, 0
	m.skipMask.Store(0)
	return counts
}
