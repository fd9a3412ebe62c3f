package keystats

import (
	"cmp"
	"slices"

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

// databasesIn is LocalDatabases with the replicated values of only the given partitions.
func (r *Reporter) databasesIn(partitions []int) []activity.DatabaseStats {
	list := r.LocalDatabases()
	for i := range list {
		d := &list[i]
		d.Keys, d.Bytes, d.Quota, d.Evicted = 0, 0, 0, 0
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
		}
	}
	return list
}
