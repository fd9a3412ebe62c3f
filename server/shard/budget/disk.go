package budget

import (
	"math"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/reserve"
)

// Disk is what a node with a WAL reports about its disk. The zero value means that the disk is no concern.
type Disk struct {
	Limit int64 // the uncompressed data above which keys are evicted; 0: no limit
	Full  bool  // the remaining space is kept for deletions
}

// leastCacheShare is the fraction of a disk limit that evictable keys keep, however large the other keys are.
const leastCacheShare = 8

// limitDisks puts the disk limits in force that a majority of a partition's replicas report. They only cause evictions,
// and never delay or refuse a write. A node with a smaller disk than the majority gives up replicas instead.
func (pl *Planner) limitDisks() {
	pl.diskBinds = false
	for _, n := range pl.nodes {
		if n.disk.Limit <= 0 {
			continue
		}

		covers, size := pl.storedOn(n.id), n.disk.Limit
		clear(covers[len(pl.local.Topology.Durable()):])
		var stored, limited int64
		for p, part := range pl.local.Topology.Durable() {
			if !covers[p] {
				continue
			}
			stored++
			agreed := pl.majorityLimit(part, func(n *node) int64 { return n.disk.Limit }, math.MaxInt64)
			if covers[p] = agreed < math.MaxInt64; covers[p] {
				limited, size = limited+1, max(size, agreed)
			}
		}
		if limited == 0 {
			continue
		}

		pl.diskBinds = pl.diskBinds || n == pl.self && size-size/8 <= n.disk.Limit
		size = size / stored * limited
		pl.addLimit(limit{covers: covers, evictsOnly: true, largest: math.MaxInt64})

		l := &pl.limits[len(pl.limits)-1]
		l.size = max(size, l.total.Stored-l.total.Evictable+size/leastCacheShare)
		l.reserve = reserve.EvictAhead.Of(size)
	}
}

// DiskBinds reports whether the leaders evict at about the limit of this node's disk.
func (pl *Planner) DiskBinds() bool { return pl.diskBinds }

// OutOfDisk lists the partitions that cannot commit a write without a replica whose disk is full.
func (pl *Planner) OutOfDisk() (partitions []int) {
	var full []cluster.NodeID
	for _, n := range pl.nodes {
		if n.disk.Full {
			full = append(full, n.id)
		}
	}
	if len(full) == 0 {
		return nil
	}

	for p, part := range pl.local.Topology.Durable() {
		voters, fullVoters := 0, 0
		for _, r := range part.Replicas {
			if r.Role == meta.Learner {
				continue
			}
			voters++
			if slices.Contains(full, r.Node) {
				fullVoters++
			}
		}
		// Of two replicas, the cluster fences the full one and continues.
		if 2*fullVoters > voters || 2*fullVoters == voters && voters > 2 {
			partitions = append(partitions, p)
		}
	}
	return partitions
}
