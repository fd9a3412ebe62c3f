package recorder

import "github.com/cachedserver/cached/server/store"

// ledRemovals counts the keys that left a partition while this node led it. Every replica
// removes the same keys, so only these counts may be summed over a cluster.
type ledRemovals struct{ evicted, expired uint64 }

// countRemovals sets now.led from the previous reading.
func (r *Recorder) countRemovals(was, now *counters) {
	total, node := &now.usage.Keyspace, r.o.Member.Node()
	if node == nil {
		now.led = ledRemovals{uint64(total.Evicted), uint64(total.Expired)}
		return
	}
	now.led = was.led
	if was.usage != nil && was.usage.Keyspace.Evicted == total.Evicted && was.usage.Keyspace.Expired == total.Expired {
		return
	}
	if r.partitions == nil {
		r.partitions = make([]store.PartitionCounters, r.o.Keyspace.Layout().MaxCount())
	}
	placement := node.Topology().Partitions
	for p, old := range r.partitions {
		c := r.o.Keyspace.PartitionCounters(p)
		if r.partitions[p] = c; p < len(placement) && placement[p].Leader == node.ID() {
			now.led.evicted += growth(uint64(c.Evicted), uint64(old.Evicted))
			now.led.expired += growth(uint64(c.Expired), uint64(old.Expired))
		}
	}
}
