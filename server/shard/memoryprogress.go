package shard

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
)

// A node's report of its free memory (memory.go) lacks what it has not applied yet. So it also says
// how far it is in the partitions that the receiver leads, and the receiver keeps charged only
// what came behind. If all charges since the report before stayed, evictions would free as much
// again as was written in a tenth of a second.

// progress is how far a node is in partitions that one node leads. It is compared with that
// node's own: while leaders change, it may be of others for a tick.
type progress struct {
	partitions uint64
	applied    uint64 // the sum of the indexes of their last entries
}

func (s *progress) add(applied uint64) {
	s.partitions++
	s.applied += applied
}

// progressByLeader is how far this node is in its partitions.
func (l *Log) progressByLeader() map[cluster.NodeID]progress {
	all := map[cluster.NodeID]progress{}
	for p, part := range l.cluster.Topology().Partitions {
		if hosts(part, l.cluster.ID()) {
			sum := all[part.Leader]
			sum.add(l.cluster.Applied(p))
			all[part.Leader] = sum
		}
	}
	return all
}

// progressWith is how far this node is in the partitions that it leads and another one has, too.
func (l *Log) progressWith(node cluster.NodeID) (sum progress) {
	for p, part := range l.cluster.Topology().Partitions {
		if part.Leader == l.cluster.ID() && hosts(part, node) {
			sum.add(l.cluster.Applied(p))
		}
	}
	return sum
}

func hosts(part cluster.Partition, node cluster.NodeID) bool {
	for _, r := range part.Replicas {
		if r.Node == node {
			return true
		}
	}
	return false
}

// readProgress is of no partition where the report is an older release's, which does not say it.
func readProgress(d *pack.Reader) (said progress) {
	if d.More() {
		said = progress{partitions: d.U64(), applied: d.U64()}
	}
	return said
}

// pendingOn is what a node is charged with for batches that are not applied here yet.
func (l *Log) pendingOn(node cluster.NodeID) (bytes int64) {
	for p, part := range l.cluster.Topology().Partitions {
		if l.leads(p) && hosts(part, node) {
			bytes += l.parts[p].pending()
		}
	}
	return bytes
}

// pending is what the batches are charged with that wait here or are in flight.
func (pt *partition) pending() (bytes int64) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	for _, pr := range pt.inflight {
		bytes += charged(pr.batches)
	}
	return bytes + charged(pt.queued)
}

func charged(list []*batch) (bytes int64) {
	for _, b := range list {
		if b.has(flagMemory) && !b.has(flagNoMemory) {
			bytes += b.needs()
		}
	}
	return bytes
}

// unseen is how much of what was charged since a node's last report its new one lacks. said is how
// far the node is, ours how far we are, and pending is not applied here either. It is all of it
// where that is not known, and where the node lacks much of what came since: it may be being filled.
func (r *nodeMemory) unseen(said, ours progress, pending int64) int64 {
	if said.partitions == 0 || said.partitions != ours.partitions || r.ours.partitions != ours.partitions {
		return r.charged
	}
	entries, lacking := int64(ours.applied-r.ours.applied), int64(ours.applied-said.applied)
	// Entries differ, and some were charged with nothing. Two may be on their way from the charge to
	// the queue, or from there to what counts as applied.
	lacking = 2*lacking + 2
	if lacking < 0 || lacking >= entries {
		return r.charged
	}
	pending = min(pending, r.charged)
	return pending + (r.charged-pending)/entries*lacking
}

// datasetBefore is this node's dataset before the writes that a new report may lack. A follower
// learns of the last commit by a heartbeat, so several reports may lack the same DEL.
func (r *nodeMemory) datasetBefore(said progress) int64 {
	if said.partitions == r.ours.partitions && said.applied < r.ours.applied {
		return max(r.dataset[0], r.dataset[1])
	}
	return r.dataset[0]
}
