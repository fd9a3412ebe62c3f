package keystats

import (
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/store"
)

const (
	lookupHalfLife = time.Minute
	forgottenReads = 0.05 // a prefix with fewer reads is dropped
)

// recentLookups counts this node's hits and misses by detected prefix.
type recentLookups struct {
	mu     sync.Mutex // guards the fields below
	tables tables
	rules  []string // that were in effect for the counts
	faded  time.Time
	buf    []store.SampledRead
}

// CollectLookups counts the lookups that the keyspace has sampled. Call it after every second with lookups.
func (r *Reporter) CollectLookups() {
	l, ks := &r.lookups, r.o.Keyspace
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fade(time.Now())
	for stripe := range ks.Stripes() {
		var weight float64
		l.buf, weight = ks.TakeReads(stripe, l.buf)
		for i := range l.buf {
			read := &l.buf[i]
			if row := l.tables.in(int(read.DB)).ofKey(read.Key(), 0); read.Hit {
				row.Hits += weight
			} else {
				row.Misses += weight
			}
		}
	}
}

func (l *recentLookups) fade(now time.Time) {
	factor := math.Exp2(-float64(now.Sub(l.faded)) / float64(lookupHalfLife))
	l.faded = now
	for _, t := range l.tables { // order: rows are independent
		for _, r := range t.rows { // order: likewise
			if r.Hits, r.Misses = r.Hits*factor, r.Misses*factor; r.Hits+r.Misses < forgottenReads {
				t.remove(r)
			}
		}
	}
}

// list returns the rows. It first drops those whose keys a rule has taken over since the last call.
func (l *recentLookups) list(rules []string) []activity.PrefixStats {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.tables { // order: rows are independent
		for _, r := range t.rows { // order: likewise
			if slices.ContainsFunc(rules, func(rule string) bool { return strings.HasPrefix(r.Prefix, rule) && !slices.Contains(l.rules, rule) }) {
				t.remove(r)
			}
		}
	}
	l.rules = rules
	return l.tables.list()
}
