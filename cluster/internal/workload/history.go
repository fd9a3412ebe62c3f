package workload

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// This file turns samples of commands into a meta.History. Each node keeps its own in memory. Until the split, the
// controller also stores that of the whole cluster in the metadata.

// mixWindow is the time constant of the average of a node's commands.
const mixWindow = 5 * time.Minute

// MixAverage is an exponential moving average of a node's commands.
type MixAverage struct {
	mu       sync.Mutex
	counts   meta.Mix
	cache    meta.Mix
	prefixes meta.PrefixTraffic
	activity prefixActivity
	seconds  float64
	past     meta.History
	sinceAge time.Duration // since past has last aged
}

// Add includes the counts of an interval of the given length.
func (a *MixAverage) Add(t *meta.Traffic, elapsed time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	kept := math.Exp(-elapsed.Seconds() / mixWindow.Seconds())
	a.counts, a.seconds = t.Mix.Plus(a.counts, kept), elapsed.Seconds()+a.seconds*kept
	a.cache = t.CacheMix.Plus(a.cache, kept)
	a.prefixes.Decay(kept)
	a.activity.advance(elapsed)
	a.addPrefixes(t.Prefixes)
	if a.sinceAge += elapsed; a.sinceAge >= time.Hour || len(t.Prefixes.Transactions)+len(t.Prefixes.Routed) > 0 {
		a.past = a.past.Merge(meta.HistoryOf(a.prefixRates(a.activity.sustained)), int(a.sinceAge/time.Hour))
		a.sinceAge %= time.Hour
	}
}

// addPrefixes compares the samples before and after, because a full table counts a prefix under another name.
func (a *MixAverage) addPrefixes(t meta.PrefixTraffic) {
	before := map[string]float64{}
	for prefix, n := range a.prefixes.Transactions { // order: fills a map
		before[prefix] = n.Samples
	}
	a.prefixes.Add(t, 1)
	for _, prefix := range slices.Sorted(maps.Keys(a.prefixes.Transactions)) {
		if a.prefixes.Transactions[prefix].Samples > before[prefix] {
			a.activity.use(prefix)
		}
	}
}

// ForgetSpanning discards the counts that new colocation rules have made obsolete.
func (a *MixAverage) ForgetSpanning() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.counts = meta.Mix{Commands: a.counts.Commands, Spanning: a.counts.Spanning - a.counts.Transactions}
}

// Rates returns the average counts per second in the partition of one kind.
func (a *MixAverage) Rates(kind layout.Kind) meta.Mix {
	a.mu.Lock()
	defer a.mu.Unlock()
	counts := a.counts
	if kind == layout.Cache {
		counts = a.cache
	}
	return meta.Mix{}.Plus(counts, 1/max(a.seconds, 1))
}

// SustainedRates returns the rates to remember, and whether ongoing transactions are too recent to be among them.
func (a *MixAverage) SustainedRates() (rates meta.PrefixTraffic, unproven bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.prefixRates(a.activity.sustained), len(a.prefixRates(a.activity.unproven).Transactions) > 0
}

// prefixRates omits the transactions on prefixes that fail a test. The caller must hold a.mu.
func (a *MixAverage) prefixRates(keep func(prefix string) bool) (rates meta.PrefixTraffic) {
	rates.Add(a.prefixes, 1/max(a.seconds, 1))
	maps.DeleteFunc(rates.Transactions, func(prefix string, _ *meta.PrefixCount) bool { return !keep(prefix) })
	return rates
}

// History includes ongoing transactions for as long as they last, so that a split does not slow them down unnoticed.
func (a *MixAverage) History() meta.History {
	a.mu.Lock()
	defer a.mu.Unlock()
	recent := meta.HistoryOf(a.prefixRates(a.activity.unproven))
	recent.Bursts = meta.HistoryOf(a.prefixRates(func(prefix string) bool { return !a.activity.sustained(prefix) })).Busy
	return a.past.Merge(recent, 0)
}
