package replicas

import (
	"maps"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestOnlyAnElectionThatReplacesALeaderIsAFailover(t *testing.T) {
	n := new(Host)
	e := &n.elections
	e.win(0) // the first election
	e.lead(0)
	e.follow(0, "b")
	e.lead(0) // a handover
	e.win(0)  // this node has lost its quorum, and leads again
	e.lead(0)
	e.follow(1, "b")
	e.follow(1, "c")
	e.win(1)
	e.lead(1)
	if got := n.Failovers(); e.count() != 3 || !maps.Equal(got, map[meta.NodeID]uint64{"c": 1}) {
		t.Errorf("%d elections replaced %v", e.count(), got)
	}
}
