package host

import (
	"sync"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
)

// A partition without a leader gets one soon if a majority of its replicas can talk to each
// other. Where this node does not reach a majority, because it is cut off or they are gone,
// calls are answered at once and need not wait for their deadline.

// noMajorityAfter is how many looks in a row, 100 ms apart, must find no majority: one may find
// a machine that was busy.
const noMajorityAfter = 3

// FindLeaderless finds out which partitions cannot have a leader soon, as far as this node knows.
func (l *Leaders) FindLeaderless() {
	if l.host.Waits || !l.host.formed.Load() {
		return
	}
	topo, responds := l.host.Cluster.Topology(), map[cluster.NodeID]bool{}
	reachesMost := sync.OnceValue(func() bool { return l.reachesMostNodes(topo) })
	for p := range min(l.host.Layout().Count(), len(topo.Partitions)) {
		if l.HasLeader(p) {
			l.withoutMajority[p].Store(0)
			continue
		}
		voters, there := 0, 0
		for _, r := range topo.Partitions[p].Replicas {
			if r.Role != meta.Voter && r.Role != meta.Leaving {
				continue
			}
			if _, asked := responds[r.Node]; !asked {
				responds[r.Node] = r.Node == l.host.Cluster.ID() || l.host.Cluster.Responds(r.Node)
			}
			if voters++; responds[r.Node] {
				there++
			}
		}
		if there*2 > voters || there > 0 && topo.Arbitrates && reachesMost() {
			l.withoutMajority[p].Store(0)
		} else {
			l.withoutMajority[p].Add(1)
		}
	}
}

// reachesMostNodes reports whether the metadata group is likely to be able to fence a replica.
// Half of the nodes can hold its majority, because it has an odd number of voters.
func (l *Leaders) reachesMostNodes(topo *cluster.Topology) bool {
	reached := 0
	for i := range topo.Nodes {
		if l.host.Cluster.Responds(topo.Nodes[i].ID) {
			reached++
		}
	}
	return reached*2 >= len(topo.Nodes)
}

// NoMajority tells whether a partition can have no leader soon.
func (l *Leaders) NoMajority(p int) bool {
	return l.withoutMajority[p].Load() >= noMajorityAfter || l.host.Abandoned()
}

// BlameDisks returns the client's error for a request that has failed with err in partition p. It names the disks
// as the cause if so many have failed that the partition cannot commit, or cannot elect a leader.
func (l *Leaders) BlameDisks(p int, err protocol.Error) protocol.Error {
	parts := l.host.Cluster.Topology().Partitions
	if l.host.DiskFailed == nil || p >= len(parts) {
		return err
	}
	voters, failed, working := 0, 0, 0
	for _, r := range parts[p].Replicas {
		if r.Role != meta.Voter && r.Role != meta.Leaving {
			continue
		}
		if voters++; l.host.DiskFailed(r.Node) {
			failed++
		} else if r.Node == l.host.Cluster.ID() || l.host.Cluster.Responds(r.Node) {
			working++
		}
	}
	switch {
	case err != ErrUnknownOutcome && failed > 0 && 2*working <= voters && !l.HasLeader(p):
		return errDownDisks
	case 2*failed <= voters:
		return err
	case err == ErrUnknownOutcome:
		return errUnknownDisks
	}
	return ErrDisksFull
}
