package overview

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
)

const (
	// fullShare is the share of its room from which a cache counts as full.
	fullShare = 0.8

	// maxRecords is the share of a full cache from which records get a warning.
	maxRecords = 0.5

	// minValues is the share of values below which a database is taken to cache sets or integers by design.
	minValues = 0.01
)

// HasFullCache reports whether cached data takes most of the memory that protected data leaves on a node.
func HasFullCache(v cluster.Vitals) bool {
	return v.MemoryMax > 0 && float64(v.Data.Cached) > fullShare*float64(v.Data.Cached+v.Data.Free)
}

// RecordsProblem reports whether tag sets and counters take most of a cache, and names their largest prefix.
// It finds nothing in a report that is nil or incomplete.
func RecordsProblem(report *activity.Keys) (p cluster.Problem, found bool) {
	if report == nil || len(report.Warnings) > 0 {
		return p, false
	}

	var total int64
	values, evictable := map[int]int64{}, map[int]int64{} // by database
	for _, row := range report.Prefixes {
		values[row.DB] += row.ValueBytes
		evictable[row.DB] += row.ValueBytes + row.RecordBytes
		total += row.ValueBytes + row.RecordBytes
	}

	var records int64
	var largest activity.PrefixStats
	for _, row := range report.Prefixes {
		if float64(values[row.DB]) < minValues*float64(evictable[row.DB]) {
			continue
		}
		records += row.RecordBytes
		if row.RecordBytes > largest.RecordBytes {
			largest = row
		}
	}
	if float64(records) <= maxRecords*float64(total) {
		return p, false
	}

	return cluster.Problem{
		What: fmt.Sprintf("tag sets and counters take %.0f %% of the cache, which leaves little room for values. The largest part is %s",
			100*float64(records)/float64(total), NamePrefix(largest)),
		Remedy: "let the application invalidate its largest tags, give values fewer tags, or raise maxmemory. Do not delete these keys or " +
			"give them a TTL, because their values could then no longer be invalidated. If they are cached data themselves, give them their own cache database",
	}, true
}

// NamePrefix names the keys of a row. It quotes the prefix, which lets a support bundle remove it.
func NamePrefix(row activity.PrefixStats) string {
	name := "keys without a common prefix"
	if row.Prefix != "" {
		name = fmt.Sprintf("the prefix %q", row.Prefix)
	}
	if row.DB != activity.AllDatabases {
		name += fmt.Sprint(" in database ", row.DB)
	}
	return name
}

// judgeRecords starts a scan of the keys only if a cache is full.
func (o *Overview) judgeRecords(src Source, may func(string) bool) {
	if !slices.ContainsFunc(o.Nodes, func(n Node) bool { return HasFullCache(n.Vitals) }) {
		return
	}
	if p, found := RecordsProblem(src.KeyMetrics(may)); found {
		o.Problems = append(o.Problems, p)
	}
}
