package sim

import (
	"testing"

	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/internal/test/suite"
)

// Each workload returns its step. The keys that it reserves after calling tag share one instance,
// as the keys of a hash tag or of a prefix with a quota do.
var skewedWorkloads = []struct {
	name     string
	generate func(w *workload, tag func()) func()
}{
	{"hot set beside a tagged load", func(w *workload, tag func()) func() {
		hot := w.loop(entries / 8)
		w.phase("only reads", phaseLength, nil, func() { w.read(hot(), usualSize) })
		tag()
		return w.besideWrites(hot, 1000, 4000)
	}},
	{"Zipf beside a tagged load", func(w *workload, tag func()) func() {
		popular := w.zipf(10 * entries)
		tag()
		return w.besideWrites(popular, usualSize/2, usualSize)
	}},
	{"tagged hot set beside Zipf", func(w *workload, tag func()) func() {
		popular := w.zipf(100 * entries)
		tag()
		return w.alternate(popular, w.uniform(entries/2), usualSize)
	}},
	{"tagged large values", func(w *workload, tag func()) func() {
		popular := w.zipf(10 * entries)
		tag()
		return w.alternate(popular, w.zipf(10*entries), 4000)
	}},
	{"tagged moving window", func(w *workload, tag func()) func() {
		popular := w.zipf(10 * entries)
		tag()
		return w.alternate(popular, w.window(entries/4, 4), usualSize)
	}},
	{"abandoned tag", func(w *workload, tag func()) func() {
		popular := w.zipf(10 * entries)
		tag()
		old := w.zipf(10 * entries)
		w.phase("old keys", phaseLength/2, nil, func() { w.read(old(), usualSize) })
		return func() { w.read(popular(), usualSize) }
	}},
}

// alternate returns a step that reads a key of each source. The second source has values of the given size.
func (w *workload) alternate(first, second func() uint32, size int) func() {
	return func() { w.read(first(), usualSize); w.read(second(), size) }
}

func TestSkewedInstancesStayCloseToOne(t *testing.T) {
	skipIfShort(t)
	const mostLost = 1.5
	policies := []string{eviction.Default, "lfu", "wtinylfu", "gdsf"}
	if suite.IsSoak() {
		policies = append(policies, "lru", "lrm", "fifo", "random") // not ttl, because the keys have no TTL
	}
	for _, c := range skewedWorkloads {
		w := newWorkload(1)
		var tagged uint32
		w.phase("routing", 0, func(c *cache) { c.route = func(key uint32) uint64 { return hashOf(min(key, tagged)) } }, nil)
		step := c.generate(w, func() { tagged = uint32(w.Distinct) })
		w.phase("warmup", phaseLength, nil, step)
		w.phase("measured", phaseLength, nil, step)
		last := len(w.phases) - 1
		for _, policy := range policies {
			one, many := w.hitRatios(t, policy, 1)[last], w.hitRatios(t, policy, 16)[last]
			report := t.Logf
			if many < one-mostLost {
				report = t.Errorf
			}
			report("%s, %s: %.1f %% with one instance, %+.1f with 16", c.name, policy, one, many-one)
		}
	}
}
