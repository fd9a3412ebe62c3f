package meta

import (
	"maps"
	"slices"

	"github.com/cachedserver/cached/internal/layout"
)

const (
	// maxCountedPrefixes limits a PrefixCounts, and maxSiblings those of its entries that share a wide prefix.
	maxCountedPrefixes = 128
	maxSiblings        = 24

	// minPrefixSamples keeps one-off commands and unrecognized IDs out of the history.
	minPrefixSamples = 8
	// minRoutedRate is the rate per second from which cluster clients count as users of a prefix.
	minRoutedRate = 1
	// historyHours covers a full day, although the first hour may end immediately.
	historyHours = 25
)

// CacheKeys takes the place of a prefix for all keys of the cache partitions, which no rule can colocate.
const CacheKeys = "(cache)"

// PrefixCount estimates the number of requests, or their rate, from samples.
type PrefixCount struct {
	Requests float64 `json:"n"`
	Samples  float64 `json:"s"`
}

// PrefixCounts counts requests by layout.NarrowPrefix. The empty prefix stands for the keys that no rule can name.
type PrefixCounts map[string]*PrefixCount

// Add counts requests. If there are too many prefixes, it counts them for the wide prefix or the empty one.
func (c *PrefixCounts) Add(prefix string, n PrefixCount) {
	if *c == nil {
		*c = PrefixCounts{}
	}
	if (*c)[prefix] == nil {
		prefix = admitPrefix(*c, prefix, maxCountedPrefixes)
	}
	if (*c)[prefix] == nil {
		(*c)[prefix] = new(PrefixCount)
	}
	sum := (*c)[prefix]
	sum.Requests, sum.Samples = sum.Requests+n.Requests, sum.Samples+n.Samples
}

// admitPrefix returns the name under which a table of limited size records a new prefix.
func admitPrefix[V any](table map[string]V, prefix string, limit int) string {
	if prefix == CacheKeys {
		return prefix
	}
	wide, siblings := layout.WidePrefix(prefix), 0
	for other := range table { // order: a count
		if layout.WidePrefix(other) == wide {
			siblings++
		}
	}
	if siblings >= maxSiblings || len(table) >= limit*3/4 && siblings > 0 || layout.CheckPrefix(prefix) != nil {
		prefix = wide
	}
	if _, known := table[prefix]; !known && (len(table) >= limit || layout.CheckPrefix(prefix) != nil) {
		return ""
	}
	return prefix
}

// PrefixTraffic is the traffic that decides which prefixes to colocate.
type PrefixTraffic struct {
	Transactions PrefixCounts `json:"transactions,omitempty"` // that use several hash slots
	Routed       PrefixCounts `json:"routed,omitempty"`       // requests on the cluster port
}

// Add adds other, with its requests multiplied by factor.
func (t *PrefixTraffic) Add(other PrefixTraffic, factor float64) {
	add := func(to *PrefixCounts, from PrefixCounts) {
		for _, prefix := range slices.Sorted(maps.Keys(from)) {
			if n := from[prefix]; n != nil {
				to.Add(prefix, PrefixCount{n.Requests * factor, n.Samples})
			}
		}
	}
	add(&t.Transactions, other.Transactions)
	add(&t.Routed, other.Routed)
}

// Decay multiplies all counts by kept, and drops the prefixes that have become rare.
func (t *PrefixTraffic) Decay(kept float64) {
	for _, counts := range []PrefixCounts{t.Transactions, t.Routed} {
		maps.DeleteFunc(counts, func(_ string, n *PrefixCount) bool {
			n.Requests, n.Samples = n.Requests*kept, n.Samples*kept
			return n.Samples < 0.8
		})
	}
}

// History is an immutable record of how a cluster was used. It ages by hours of operation, so neither downtime nor a
// step of the clock shortens it.
type History struct {
	Established bool `json:"established,omitempty"` // the cluster is no longer new

	Used   RecentPrefixes `json:"used,omitempty"`   // by transactions
	Busy   RecentPrefixes `json:"busy,omitempty"`   // by so many transactions that a split must not slow them down
	Routed RecentPrefixes `json:"routed,omitempty"` // by clients of the cluster port

	// Bursts has the busy prefixes that a node has seen too briefly to propose them. It is not stored. Since FeatureRelease10.
	Bursts RecentPrefixes `json:"bursts,omitempty"`
}

// RecentPrefixes holds the hours for which each prefix is still remembered.
type RecentPrefixes map[string]int

// HistoryOf returns the history that consists of these rates per second.
func HistoryOf(rates PrefixTraffic) History {
	above := func(counts PrefixCounts, rate float64) RecentPrefixes {
		recent := RecentPrefixes{}
		for prefix, n := range counts { // order: fills a map
			if n.Samples >= minPrefixSamples && n.Requests >= rate {
				recent[prefix] = historyHours
			}
		}
		return recent
	}
	return History{Used: above(rates.Transactions, 0), Busy: above(rates.Transactions, manyTransactions), Routed: above(rates.Routed, minRoutedRate)}
}

// Merge returns the union of other and h, after h has aged by some hours.
func (h History) Merge(other History, hours int) History {
	merge := func(old, added RecentPrefixes) RecentPrefixes {
		all := RecentPrefixes{}
		for prefix, left := range old { // order: fills a map
			if left > hours {
				all[prefix] = left - hours
			}
		}
		for _, prefix := range slices.Sorted(maps.Keys(added)) {
			left := added[prefix]
			if all[prefix] == 0 {
				prefix = admitPrefix(all, prefix, maxCountedPrefixes)
			}
			all[prefix] = max(all[prefix], left)
		}
		return all
	}
	return History{h.Established || other.Established, merge(h.Used, other.Used), merge(h.Busy, other.Busy), merge(h.Routed, other.Routed),
		merge(h.Bursts, other.Bursts)}
}

// Equal reports whether both histories have the same content.
func (h History) Equal(other History) bool {
	return h.Established == other.Established && maps.Equal(h.Used, other.Used) && maps.Equal(h.Busy, other.Busy) && maps.Equal(h.Routed, other.Routed) &&
		maps.Equal(h.Bursts, other.Bursts)
}

// IsZero reports whether nothing is recorded.
func (h History) IsZero() bool { return h.Equal(History{}) }

func (s *State) setHistory(h History) error {
	if !s.CanSplitAny() {
		return ErrStale
	}
	s.History = h
	return nil
}
