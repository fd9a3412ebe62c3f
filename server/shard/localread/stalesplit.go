package localread

import (
	"math"
	"slices"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/replica"
)

// A node's replicas apply their shares of a transaction independently. A stale read of several of
// them sees whole transactions if each replica has caught up with a readIndex that is
// newer than the last transaction on the keys. Otherwise the read goes to the leaders.

// completeUntil returns a time such that the local replicas of the partitions have applied every
// transaction that committed earlier.
func (r *Reader) completeUntil(partitions []int) time.Duration {
	until := time.Duration(math.MaxInt64)
	for _, p := range partitions {
		m := r.sources[p].latestIndex()
		if m == nil || m.epoch != r.host.Cluster.Epoch(p) || r.host.Cluster.Applied(p) < m.index {
			return math.MinInt64
		}
		until = min(until, m.at)
	}
	return until
}

// acceptsStaleSplit reports whether a finished read of keys in several local replicas may be
// returned. complete is the result of completeUntil from before the read.
func (r *Reader) acceptsStaleSplit(partitions []int, keys [][]byte, age command.Age, complete time.Duration) bool {
	read := replica.KeySetOf(keys...)
	for _, p := range partitions {
		last, changed := r.sources[p].History.ChangedSince(complete, read)
		if !changed {
			continue
		}
		for _, q := range partitions {
			if m := r.sources[q].latestIndex(); m == nil || m.at <= last || m.epoch != r.host.Cluster.Epoch(q) {
				r.askApplied(q)
			}
		}
		// LOCAL reads must stay available without a leader.
		return age == command.AnyAge && slices.ContainsFunc(partitions, func(q int) bool { return !r.leaders.HasLeader(q) })
	}
	return true
}
