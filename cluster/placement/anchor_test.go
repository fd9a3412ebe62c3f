package placement

import (
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// anchorLab is a trafficLab that also runs a Gatherer, in ticks of half a second.
type anchorLab struct {
	*trafficLab
	gatherer Gatherer
	now      time.Time
}

func newAnchorLab(t *testing.T, nodes int) *anchorLab {
	return &anchorLab{trafficLab: newTrafficLab(t, nodes, 16), now: time.Unix(1, 0)}
}

// tick makes the requests in each tick, and returns the last replies.
func (l *anchorLab) tick(ticks int, traffic map[NodeID]*meta.Traffic, requests ...GatherRequest) (granted []NodeID) {
	for range ticks {
		l.now, l.seen.Traffic = l.now.Add(time.Second/2), traffic
		l.state.Anchors, granted = l.gatherer.Next(l.state, &l.seen, requests, l.now, 10*time.Second)
		l.run(1, traffic)
	}
	return granted
}

var pairRequest = GatherRequest{Partitions: []int{1, 2}}

func (l *anchorLab) gather() NodeID {
	l.Helper()
	l.tick(4, nil, pairRequest)
	return l.wantOneLeader()
}

func TestGatheredLeadersOutlastOtherTrafficAndControllers(t *testing.T) {
	l := newAnchorLab(t, 3)
	node := l.gather()
	l.tick(150, nil)
	l.gatherer, l.seen.Affinities = Gatherer{}, nil
	l.tick(50, l.plain(900, 900, 900))
	l.wantLeads(node, 16, 16)
	l.seen.IgnoreTraffic = true
	l.tick(5, nil, pairRequest)
	l.wantLeads(node, 5, 6)
}

func TestLeadersDoNotGather(t *testing.T) {
	for name, run := range map[string]func(*anchorLab){
		"for one burst":   func(l *anchorLab) { l.tick(1, nil, slices.Repeat([]GatherRequest{pairRequest}, 20)...) },
		"during a backup": func(l *anchorLab) { l.seen.Streaming = true; l.tick(9, nil, pairRequest) },
		"for invalid requests": func(l *anchorLab) {
			l.tick(9, nil, GatherRequest{}, GatherRequest{Partitions: []int{-1, 2}}, GatherRequest{Partitions: []int{1, 16}})
		},
		"for rare transactions": func(l *anchorLab) {
			for range 10 {
				l.tick(1, nil, pairRequest)
				l.tick(3, nil)
			}
		},
	} {
		l := newAnchorLab(t, 3)
		if run(l); l.state.Anchors != nil {
			t.Errorf("leaders gathered %s", name)
		}
	}
}

func TestGatheredLeadersMoveTogether(t *testing.T) {
	l := newAnchorLab(t, 3)
	first := l.gather()
	l.seen.Nodes[first] = Health{Alive: true, MayLead: true, Unhealthy: true}
	l.tick(1, nil)
	second := l.wantOneLeader()
	delete(l.seen.Nodes, first)
	l.tick(30, nil)
	l.wantLeads(first, 0, 0)
	entry := map[NodeID]*meta.Traffic{first: l.plain(1000)["n0"]}
	l.tick(19, entry)
	l.wantLeads(second, 16, 16)
	l.tick(2, entry)
	l.wantLeads(first, 16, 16)
}

func TestCPUShortageSpreadsLeadersUnlessTransactionsNeedThem(t *testing.T) {
	l := newAnchorLab(t, 3)
	node := l.gather()
	saturated := func(traffic map[NodeID]*meta.Traffic) map[NodeID]*meta.Traffic {
		traffic[node].CPU = 1
		return traffic
	}
	for _, traffic := range []map[NodeID]*meta.Traffic{l.spreadTransactions(3000, 0), l.spreadTransactions(20, 0), l.plain(1, 1, 1)} {
		l.tick(40, saturated(traffic))
		l.wantLeads(node, 16, 16)
	}
	l.tick(19, saturated(l.spreadTransactions(2, 0)))
	l.wantLeads(node, 16, 16)
	l.tick(2, saturated(l.spreadTransactions(2, 0)))
	l.tick(60, l.spreadTransactions(2, 0), pairRequest)
	l.wantLeads(node, 5, 6)
	l.tick(25, l.plain(300, 300, 300), pairRequest)
	l.wantOneLeader()
}

func TestCompetingWorkloadsDoNotTakeLeadersFromEachOther(t *testing.T) {
	l := newAnchorLab(t, 6)
	requests := l.competingRequests()
	both := GatherRequest{Partitions: slices.Concat(requests[0].Partitions, requests[1].Partitions), Urgent: true}
	if got := l.tick(1, nil, both); got[0] != "" {
		t.Fatalf("%s cannot lead %v", got[0], both.Partitions)
	}
	granted := l.tick(4, nil, requests...)
	if granted[0] == "" || granted[1] != "" {
		t.Fatalf("got anchors %q, want only the first", granted)
	}
	l.wantLeads(granted[0], 8, 8)
	busy := withTransactions(l.plain(100, 100, 100), 200, requests[1].Partitions...)
	l.tick(30, busy, requests...)
	l.wantLeads(l.state.Partitions[0].Replicas[1].Node, 8, 8)
}

// competingRequests returns two overlapping sets of partitions that no node stores together.
func (l *anchorLab) competingRequests() []GatherRequest {
	requests := make([]GatherRequest, 2)
	for p, part := range l.state.Partitions { // both sets have partition 0
		for i := range requests {
			if part.Find(l.state.Partitions[0].Replicas[i].Node) != nil {
				requests[i].Partitions = append(requests[i].Partitions, p)
			}
		}
	}
	return requests
}

func TestOnlyARunningWorkloadDelaysGathering(t *testing.T) {
	for _, running := range []bool{false, true} {
		l := newAnchorLab(t, 6)
		requests := l.competingRequests()
		traffic := withTransactions(l.plain(1, 1, 1), 5, requests[0].Partitions...)
		l.tick(4, traffic, requests[0])
		if l.tick(30, traffic); !running {
			traffic = withTransactions(l.plain(1, 1, 1), 5, requests[1].Partitions...)
		}
		if got := l.tick(GatherCount, traffic, requests[1]); (got[0] == "") != running {
			t.Errorf("first workload running: %v; the second one gets the anchor %q", running, got[0])
		}
	}
}
