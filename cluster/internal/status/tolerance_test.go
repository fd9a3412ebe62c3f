package status

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
)

// statusAfterFailures returns a builder for a cluster whose first nodes have just failed.
func statusAfterFailures(s *meta.State, failed int) *View {
	up := s.NodeIDs()[failed:]
	g := &View{state: s, accounts: map[meta.NodeID]Account{}, led: map[int]ledBy{},
		out: &Status{Count: len(s.Partitions), Meta: MetaStatus{Alive: len(up), Needed: len(s.Nodes)/2 + 1}}}
	for _, id := range up {
		g.accounts[id] = Account{}
	}
	for p, part := range s.Partitions {
		var l ledBy
		for _, r := range part.Replicas {
			if slices.Contains(up, r.Node) {
				l.node, l.group.Others = r.Node, append(l.group.Others, PeerAccount{Generation: r.Generation, CaughtUp: true})
			}
		}
		if 2*len(l.group.Others) > len(part.Replicas) {
			g.led[p] = l
		}
	}
	g.partitions()
	return g
}

func TestStatusCountsToleratedFailures(t *testing.T) {
	for _, c := range []struct {
		nodes, replicas, failed, want int
		why, outlook                  string
	}{
		{1, 3, 0, 0, "one node", ""},
		{2, 2, 0, 0, "two-node", ""},
		{2, 3, 1, 0, "two-node", "no majority"},
		{3, 1, 1, 0, "one replica", "no leader"},
		{3, 2, 0, 1, "", ""},
		{3, 3, 0, 1, "", ""},
		{3, 3, 1, 0, "16 of 16", "no other node"},
		{5, 3, 0, 1, "", ""},
		{5, 3, 1, 0, "cannot tolerate the loss of a replica", "are reassigned"},
		{5, 5, 0, 2, "", ""},
		{5, 5, 1, 1, "", "no other node"},
	} {
		g := statusAfterFailures(placedState(t, meta.OldestProtocol, c.replicas, make([]int64, c.nodes)...), c.failed)
		got, outlook := g.tolerance(), g.rebuildOutlook("n0")
		if got.Failures != c.want || !strings.Contains(got.Why, c.why) || !strings.Contains(outlook, c.outlook) {
			t.Errorf("%+v: got %+v and %q", c, got, outlook)
		}
	}
}

func TestANodeWithAFailedDiskIsNoSpare(t *testing.T) {
	for _, c := range []struct {
		nodes, want int
		durable     bool
	}{{3, 0, false}, {3, 0, true}, {5, 1, false}, {5, 0, true}} {
		s := placedState(t, meta.OldestProtocol, 3, make([]int64, c.nodes)...)
		g := statusAfterFailures(s, 0)
		g.out.Meta.Voters, g.accounts["n0"] = s.NodeIDs(), Account{Fault: "full", Durable: c.durable}
		if got := g.tolerance(); got.Failures != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestToleranceNamesTheNodeThatIsNoSpare(t *testing.T) {
	for why, harm := range map[string]func(*View){
		"n1 cannot write its WAL": func(g *View) { g.accounts["n1"] = Account{Durable: true, Fault: "no space"} },
		"n1 cannot lead":          func(g *View) { g.accounts["n1"] = Account{Clock: clock.Unchecked} },
		"n1 is shutting down":     func(g *View) { g.state.Nodes["n1"].Stopped = true },
		"has not caught up":       func(g *View) { g.out.Partitions[3].Replicas[0].CaughtUp = false },
		"prepare-stop":            func(g *View) { g.state.Nodes["n1"].FullStop = true },
	} {
		g := statusAfterFailures(placedState(t, meta.OldestProtocol, 2, 0, 0, 0), 0)
		harm(g)
		if got := g.tolerance(); got.Failures != 0 || !strings.Contains(got.Why, why) {
			t.Errorf("%s: got %+v", why, got)
		}
	}
}

func TestStatusNamesTheNodesThatLimitCapacity(t *testing.T) {
	for _, c := range []struct {
		memory []int64
		want   *Capacity
	}{
		{[]int64{1600, 800, 1600}, &Capacity{Bytes: 800, LimitedBy: []meta.NodeID{"n1"}}},
		{[]int64{1500, 1500, 1500, 330}, &Capacity{Bytes: 1600, LimitedBy: []meta.NodeID{"n0", "n1", "n2"}}},
		{[]int64{1600, 0, 1600}, nil},
	} {
		if got := statusAfterFailures(placedState(t, meta.OldestProtocol, 3, c.memory...), 0).capacity(); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%v: got %+v, want %+v", c.memory, got, c.want)
		}
	}
}

func TestNonMemberReportsTolerance(t *testing.T) {
	g := &View{state: &meta.State{}, out: &Status{State: statusDown}}
	if got := g.tolerance(); got == nil || !strings.Contains(got.Why, "not a member") {
		t.Errorf("got %+v", got)
	}
}
