package host

import (
	"sync"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
)

// noMajorityAfter is how many consecutive ticks must find no majority. A single tick could just find a busy node.
const noMajorityAfter = 3

// cachePatience is how long, in ms, requests wait for a cache partition without a reachable copy. Noticing the fault
// takes up to a second, so they fail within 2 s.
const cachePatience = 1000

// FindLeaderless updates the results of LacksMajority and NoMajority. It is called every tick.
func (l *Leaders) FindLeaderless() {
	if !l.host.formed.Load() {
		return
	}
	topo, responds := l.host.Cluster.Topology(), map[cluster.NodeID]bool{}
	reachesMost := sync.OnceValue(func() bool { return l.reachesMostNodes(topo) })
	for p, part := range topo.All() {
		if l.HasLeader(p) {
			l.withoutMajority[p].Store(0)
			continue
		}
		voters, reachable := 0, 0
		for _, r := range part.Replicas {
			if r.Role != meta.Voter && r.Role != meta.Leaving {
				continue
			}
			if _, asked := responds[r.Node]; !asked {
				responds[r.Node] = r.Node == l.host.Cluster.ID() || l.host.Cluster.Responds(r.Node)
			}
			if voters++; responds[r.Node] {
				reachable++
			}
		}
		inCache := topo.Layout().KindOf(p) == layout.Cache
		revivable := reachable > 0 && (topo.Arbitrates || inCache)
		l.failsSooner[p].Store(inCache && part.Epoch > 0)
		if reachable*2 > voters || revivable && reachesMost() {
			l.withoutMajority[p].Store(0)
		} else if l.withoutMajority[p].Add(1) == 1 {
			l.majorityLostAt[p].Store(clock.Steady())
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

// LacksMajority reports whether a partition is unlikely to get a reachable leader soon. Requests that have a
// fallback stop waiting then.
func (l *Leaders) LacksMajority(p int) bool {
	return l.withoutMajority[p].Load() >= noMajorityAfter || l.host.Abandoned()
}

// NoMajority reports whether a partition has lacked a majority for so long that requests fail immediately. That takes
// two timeouts, so that the requests which arrive during the first one can wait for their whole timeout.
// A cache partition fails sooner, because its clients can treat an error as a miss.
func (l *Leaders) NoMajority(p int) bool {
	patience := 2 * l.host.Timeout().Milliseconds()
	if l.failsSooner[p].Load() {
		patience = min(patience, cachePatience)
	}
	return l.host.Abandoned() || l.LacksMajority(p) && clock.Steady()-l.majorityLostAt[p].Load() >= patience
}

// AwaitsCopy reports whether p is a cache partition for which NoMajority holds.
func (l *Leaders) AwaitsCopy(p int) bool { return l.failsSooner[p].Load() && l.NoMajority(p) }

// BlameDisks returns the client's error for a request that has failed with err in partition p. It names the disks
// as the cause if so many have failed that the partition cannot commit, or cannot elect a leader.
func (l *Leaders) BlameDisks(p int, err protocol.Error) protocol.Error {
	parts := l.host.Cluster.Topology().Partitions
	if l.host.DiskFailed == nil || p >= len(parts) || l.host.Layout().KindOf(p) == layout.Cache {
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
