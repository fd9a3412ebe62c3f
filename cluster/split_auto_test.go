package cluster

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/cluster/placement"
)

func TestAutomaticSplitWaitsForTheDelayAndBacksOff(t *testing.T) {
	s := &meta.State{ClusterID: "c", Feature: meta.FeatureRelease9, Replicas: 1, Split: &meta.Split{}, Nodes: map[NodeID]*meta.Node{"a": {}, "b": {}},
		Partitions: []*meta.Partition{{Replicas: []meta.Replica{{Node: "a"}}}}}
	o := &placement.Observations{Nodes: map[NodeID]placement.Health{"a": {Alive: true}, "b": {Alive: true}}, Partitions: []placement.Group{{Leader: "a"}}}
	var a autoSplit
	expect := func(second int64, want bool) {
		t.Helper()
		if got := a.decide(s, o, map[NodeID]placement.Usage{"a": {Bytes: 1 << 30}, "b": {}}, time.Unix(second, 0), 100*time.Second); got != want {
			t.Fatalf("at %d s: got %v with %+v", second, got, a)
		}
	}
	expect(0, false)
	s.Nodes["b"].State = meta.Draining
	expect(50, false)
	s.Nodes["b"].State = meta.Active // restarts the delay
	expect(60, false)
	expect(159, false)
	expect(160, true)
	expect(161, false) // the attempt is still running
	a.running = false  // it was refused before the pause
	expect(162, true)
	a.running, s.Split.Attempt = false, 5
	expect(163, false)
	expect(194, false)
	expect(195, true)
	a.running, a.veto, a.vetoAt = false, placement.SplitTransactions, time.Unix(200, 0)
	expect(299, false)
	expect(300, true)
}

func TestTransactionsAreRememberedThroughShortPauses(t *testing.T) {
	var a mixAverage
	a.add(&meta.Traffic{Mix: meta.Mix{Transactions: 6000}}, time.Minute)
	if a.add(&meta.Traffic{}, time.Minute); !a.rates().ManyTransactions() {
		t.Errorf("after a minute: %+v", a.rates())
	}
	if a.add(&meta.Traffic{}, 10*time.Minute); a.rates().ManyTransactions() {
		t.Errorf("after 11 minutes: %+v", a.rates())
	}
}

func TestSplitIsSuggestedOnlyIfItRelievesTheLeader(t *testing.T) {
	for source, want := range map[overload.Source]bool{overload.None: false, overload.Handshakes: false, overload.Commands: true} {
		x := SplitStatus{Reason: placement.SplitNoSpare}
		if x.adviseOnCPU("a", source); (x.Advice != "") != want {
			t.Errorf("overload %q: advice %q", source, x.Advice)
		}
	}
}
