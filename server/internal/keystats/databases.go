package keystats

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/server/activity"
)

// LocalDatabases describes the databases in all replicas of this node.
func (r *Reporter) LocalDatabases() (list []activity.DatabaseStats) {
	traffic := r.o.Stats.Traffic()
	for db, u := range r.o.Keyspace.DatabaseUses() {
		d := activity.DatabaseStats{
			DB: db, Keys: u.Keys, Bytes: u.Bytes, Policy: u.Policy, Quota: u.Quota, Hits: u.Hits, Misses: u.Misses, Evicted: u.Evicted,
			Refused: u.Refused, Requests: int64(traffic[db].Requests), Errors: int64(traffic[db].Errors),
		}
		if d != (activity.DatabaseStats{DB: db}) {
			list = append(list, d)
		}
	}
	return list
}

// recentWindow is the least period that DatabaseStats.Recent covers, once the node has run that long.
const recentWindow = time.Minute

// databaseHistory holds samples of LocalDatabases, oldest first. Only the first is older than recentWindow.
type databaseHistory struct {
	mu      sync.Mutex // guards samples
	samples []databaseSample
}

type databaseSample struct {
	at   time.Time
	list []activity.DatabaseStats
}

// SampleDatabases records the counters from which recent rates are computed. Call it every few seconds.
func (r *Reporter) SampleDatabases() {
	h, sample := &r.history, databaseSample{time.Now(), r.LocalDatabases()}
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.samples = append(h.samples, sample); len(h.samples) > 1 && sample.at.Sub(h.samples[1].at) >= recentWindow; {
		h.samples = h.samples[1:]
	}
}

// rates returns the growth of a database's counters since the oldest sample.
func (h *databaseHistory) rates(now *activity.DatabaseStats) activity.DatabaseRates {
	h.mu.Lock()
	defer h.mu.Unlock()

	var was activity.DatabaseStats
	for _, d := range h.samples[0].list {
		if d.DB == now.DB && d.Requests <= now.Requests { // they are lower after CONFIG RESETSTAT
			was = d
		}
	}
	seconds := max(time.Since(h.samples[0].at).Seconds(), 1)
	rate := func(now, was int64) float64 { return float64(max(now-was, 0)) / seconds }
	return activity.DatabaseRates{
		Requests: rate(now.Requests, was.Requests), Errors: rate(now.Errors, was.Errors), Hits: rate(now.Hits, was.Hits), Misses: rate(now.Misses, was.Misses),
	}
}

// databasesIn is LocalDatabases with the replicated values of only the given partitions.
func (r *Reporter) databasesIn(partitions []int) []activity.DatabaseStats {
	list := r.LocalDatabases()
	for i := range list {
		d := &list[i]
		d.Keys, d.Bytes, d.Quota, d.Evicted, d.Recent = 0, 0, 0, 0, r.history.rates(d)
	}
	for _, p := range partitions {
		uses := r.o.Keyspace.PartitionDatabaseUses(p)
		for i := range list {
			d, u := &list[i], uses[list[i].DB]
			d.Keys, d.Bytes, d.Quota, d.Evicted = d.Keys+u.Keys, d.Bytes+u.Bytes, d.Quota+u.Quota, d.Evicted+u.Evicted
		}
	}
	return list
}

func mergeDatabases(parts []*part) []activity.DatabaseStats {
	list := []activity.DatabaseStats{}
	for _, p := range parts {
		for _, d := range p.Databases {
			i, known := slices.BinarySearchFunc(list, d.DB, func(o activity.DatabaseStats, db int) int { return o.DB - db })
			if !known {
				list = slices.Insert(list, i, d)
				continue
			}
			sum := &list[i]
			sum.Keys, sum.Bytes, sum.Quota, sum.Policy = sum.Keys+d.Keys, sum.Bytes+d.Bytes, sum.Quota+d.Quota, cmp.Or(sum.Policy, d.Policy)
			sum.Hits, sum.Misses, sum.Evicted = sum.Hits+d.Hits, sum.Misses+d.Misses, sum.Evicted+d.Evicted
			sum.Refused, sum.Requests, sum.Errors = sum.Refused+d.Refused, sum.Requests+d.Requests, sum.Errors+d.Errors
			to, from := &sum.Recent, &d.Recent
			to.Requests, to.Errors, to.Hits, to.Misses = to.Requests+from.Requests, to.Errors+from.Errors, to.Hits+from.Hits, to.Misses+from.Misses
		}
	}
	return list
}
