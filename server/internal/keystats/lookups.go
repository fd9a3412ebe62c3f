package keystats

import (
	"math"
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
	mu    sync.Mutex // guards the fields below
	table table
	faded time.Time
	buf   []store.SampledRead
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
		rules := ks.StripeLedger(stripe)
		for i := range l.buf {
			switch read := &l.buf[i]; {
			case rules.PrefixOf(read.Key()) != nil: // the keyspace counts these exactly
			case read.Hit:
				l.table.ofKey(read.Key(), 0).Hits += weight
			default:
				l.table.ofKey(read.Key(), 0).Misses += weight
			}
		}
	}
}

func (l *recentLookups) fade(now time.Time) {
	factor := math.Exp2(-float64(now.Sub(l.faded)) / float64(lookupHalfLife))
	l.faded = now
	for _, r := range l.table.rows { // order: rows are independent
		if r.Hits, r.Misses = r.Hits*factor, r.Misses*factor; r.Hits+r.Misses < forgottenReads {
			l.table.remove(r)
		}
	}
}

func (l *recentLookups) list() []activity.PrefixStats {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.table.list()
}
