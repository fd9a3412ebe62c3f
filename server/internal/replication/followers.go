package replication

import (
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// In a cluster, min-replicas-to-write counts the followers that vote and whose nodes are alive. It ignores the cache.

// LacksFollowers reports whether any partition has fewer than n such followers. It ignores a partition whose
// majority includes n followers, because Raft enforces that number, and reports an outage with its usual errors.
func LacksFollowers(t *cluster.Topology, n int64) bool {
	return slices.ContainsFunc(t.Durable(), func(p cluster.Partition) bool {
		return n > majorityFollowers(p) && n > liveFollowers(t, p)
	})
}

// LiveFollowers returns the lowest number of such followers in any partition.
func LiveFollowers(t *cluster.Topology) (least int64) {
	for i, p := range t.Durable() {
		if n := liveFollowers(t, p); i == 0 || n < least {
			least = n
		}
	}
	return least
}

func votes(r cluster.Replica) bool { return r.Role == meta.Voter || r.Role == meta.Leaving }

// majorityFollowers returns how many followers must have a write before it commits.
func majorityFollowers(p cluster.Partition) int64 {
	var voters int64
	for _, r := range p.Replicas {
		if votes(r) {
			voters++
		}
	}
	return voters / 2
}

func liveFollowers(t *cluster.Topology, p cluster.Partition) int64 {
	var live int64
	for _, r := range p.Replicas {
		if node, ok := t.Node(r.Node); ok && node.Alive && votes(r) && !r.Dead {
			live++
		}
	}
	return max(live-1, 0)
}
