package control

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

func TestAutomaticSplitWaitsForTheDelayAndBacksOff(t *testing.T) {
	s := &meta.State{ClusterID: "c", Feature: meta.OldestProtocol, Replicas: 1, Split: &meta.Split{}, Nodes: map[meta.NodeID]*meta.Node{"a": {}, "b": {}},
		Partitions: []*meta.Partition{{Replicas: []meta.Replica{{Node: "a"}}}}}
	o := &placement.Observations{Nodes: map[meta.NodeID]placement.Health{"a": {Alive: true}, "b": {Alive: true}}, Partitions: []placement.Group{{Leader: "a"}}}
	var a autoSplit
	expect := func(second int64, want bool) {
		t.Helper()
		if got := a.decide(s, o, map[meta.NodeID]placement.Usage{"a": {Bytes: 1 << 30}, "b": {}}, time.Unix(second, 0), 100*time.Second); got != want {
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

func TestDurableDataThatFillsItsNodeSplitsWithoutANewDelay(t *testing.T) {
	s := &meta.State{ClusterID: "c", Feature: meta.FeatureRelease12, Replicas: 1, Split: &meta.Split{}, Nodes: map[meta.NodeID]*meta.Node{"a": {}, "b": {}},
		Partitions: []*meta.Partition{{Replicas: []meta.Replica{{Node: "a"}}}, {Cache: true}}}
	s.Cache = meta.Cache{First: 1, Databases: []int{1}, Split: &meta.Split{}}
	o := &placement.Observations{Nodes: map[meta.NodeID]placement.Health{"a": {Alive: true}, "b": {Alive: true}}, Partitions: []placement.Group{{Leader: "a"}, {}}, Memory: placement.NewMemory()}
	o.Memory.Room["a"] = placement.Room{Capacity: 1000}
	var a autoSplit
	decide := func(second int64) bool {
		return a.decide(s, o, map[meta.NodeID]placement.Usage{"a": {Bytes: 1 << 30}, "b": {}}, time.Unix(second, 0), 100*time.Second)
	}

	if decide(0) || decide(500) {
		t.Fatalf("data that fits is split: %+v", a)
	}
	o.Memory.Pinned[0] = 800
	if !decide(501) {
		t.Errorf("the split waits: %+v", a)
	}
}
