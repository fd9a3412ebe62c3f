package recorder

import (
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/store"
)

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
	topology := node.Topology()
	for _, kind := range layout.Kinds {
		of := l.Of(kind)
		if unchanged && len(r.partitions[kind]) == of.Count() {
			continue
		}
		var current []store.PartitionCounters
		for p := range of.All() {
			current = append(current, r.o.Keyspace.PartitionCounters(p))
		}
		if r.o.Keyspace.Layout() != l {
			return
		}
		for i, removed := range removalsBetween(r.partitions[kind], current) {
			if topology.Partition(of.First()+i).Leader == node.ID() {
				now.led.evicted += removed.evicted
				now.led.expired += removed.expired
			}
		}
		r.partitions[kind] = current
	}
}

// removalsBetween returns the removals of each partition between two readings. A split divides the counters of
// one partition among all of its kind, so only their sum can be compared with the reading before it.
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
