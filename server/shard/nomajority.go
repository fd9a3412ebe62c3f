package shard

import (
	"sync"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// A partition without a leader gets one soon if a majority of its replicas can talk to each
// other. Where this node does not reach a majority, because it is cut off or they are gone,
// calls are answered at once and need not wait for their deadline.

// noMajorityAfter is how many looks in a row, 100 ms apart, must find no majority: one may find
// a machine that was busy.
const noMajorityAfter = 3

// findLeaderless finds out which partitions cannot have a leader soon, as far as this node knows.
func (l *Log) findLeaderless() {
	if l.o.Waits || !l.formed.Load() {
		return
	}
	topo, responds := l.cluster.Topology(), map[cluster.NodeID]bool{}
	reachesMost := sync.OnceValue(func() bool { return l.reachesMostNodes(topo) })
	for p := range min(len(l.parts), len(topo.Partitions)) {
		pt := &l.parts[p]
		if l.leads(p) || l.remoteLeader(p) != "" {
			pt.looksWithoutMajority.Store(0)
			continue
		}
		voters, there := 0, 0
		for _, r := range topo.Partitions[p].Replicas {
			if r.Role != meta.Voter && r.Role != meta.Leaving {
				continue
			}
			if _, asked := responds[r.Node]; !asked {
				responds[r.Node] = r.Node == l.cluster.ID() || l.cluster.Responds(r.Node)
			}
			if voters++; responds[r.Node] {
				there++
			}
		}
		if there*2 > voters || there > 0 && topo.Arbitrates && reachesMost() {
			pt.looksWithoutMajority.Store(0)
		} else {
			pt.looksWithoutMajority.Add(1)
		}
	}
}

// reachesMostNodes reports whether the metadata group is likely to be able to fence a replica.
// Half of the nodes can hold its majority, because it has an odd number of voters.
func (l *Log) reachesMostNodes(topo *cluster.Topology) bool {
	reached := 0
	for i := range topo.Nodes {
		if l.cluster.Responds(topo.Nodes[i].ID) {
			reached++
		}
	}
	return reached*2 >= len(topo.Nodes)
}

// noMajority tells whether a partition can have no leader soon.
func (l *Log) noMajority(p int) bool {
	return l.parts[p].looksWithoutMajority.Load() >= noMajorityAfter || l.retries.abandoned.Load()
}

// AbandonRequests fails the requests that wait for other nodes, without waiting for their timeouts.
// A stopping node calls it when its clients are gone, because the other nodes may have stopped too.
func (l *Log) AbandonRequests() { l.retries.abandoned.Store(true) }
