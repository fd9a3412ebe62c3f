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
	l := r.o.Keyspace.Layout()
	unchanged := was.usage != nil && was.usage.Keyspace.Evicted == total.Evicted && was.usage.Keyspace.Expired == total.Expired
	if unchanged && len(r.partitions) == l.Count() {
		return
	}
	current := make([]store.PartitionCounters, l.Count())
	for p := range current {
		current[p] = r.o.Keyspace.PartitionCounters(p)
	}
	if r.o.Keyspace.Layout() != l {
		return
	}
	topology := node.Topology()
	for p, removed := range removalsBetween(r.partitions, current) {
		if topology.Partition(p).Leader == node.ID() {
			now.led.evicted += removed.evicted
			now.led.expired += removed.expired
		}
	}
	r.partitions = current
}

// removalsBetween returns the removals of each partition between two readings. A split divides the counters of
// partition 0 among all partitions, so only their sum can be compared with the reading before it.
func removalsBetween(was, now []store.PartitionCounters) []ledRemovals {
	if len(was) == 1 {
		var sum store.PartitionCounters
		for _, c := range now {
			sum.Evicted, sum.Expired = sum.Evicted+c.Evicted, sum.Expired+c.Expired
		}
		now = []store.PartitionCounters{sum}
	}
	list := make([]ledRemovals, len(now))
	for p, c := range now {
		var old store.PartitionCounters
		if p < len(was) {
			old = was[p]
		}
		list[p] = ledRemovals{growth(uint64(c.Evicted), uint64(old.Evicted)), growth(uint64(c.Expired), uint64(old.Expired))}
	}
	return list
}
