package placement

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

const firstCache = layout.SplitCount

// newCacheFleet starts a node for each memory size, with one durable partition of 100 bytes and a cache of cacheBytes.
func newCacheFleet(t *testing.T, cachePartitions int, cacheBytes int64, memory ...int64) *fleet {
	f := &fleet{T: t, state: meta.New(), version: meta.FeatureRelease12}
	f.seen = Observations{Nodes: map[NodeID]Health{}, DeadAfter: time.Minute, Memory: NewMemory(), CacheResetAfter: 5 * time.Second, CacheExpired: map[NodeID]uint64{}}
	f.apply(meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: layout.SplitCount, Unsplit: true, Replicas: 3, CacheDatabases: []int{1}}})
	f.state.Partitions = append(f.state.Partitions, slices.Repeat(f.state.CachePartitions(), cachePartitions-1)...)
	for _, bytes := range memory {
		f.start("", "", bytes)
	}
	f.apply(Plan(f.state, &f.seen)[0].Command)

	f.seen.Partitions = make([]Group, len(f.state.Partitions))
	for p, part := range f.state.All() {
		g := Group{Leader: part.Replicas[0].Node, Epoch: part.Epoch}
		for _, r := range part.Replicas {
			g.Servers = append(g.Servers, Server{r.Node, r.Generation, true, true, true})
		}
		f.seen.Partitions[p], f.seen.Memory.Stored[p], f.seen.Memory.Pinned[p] = g, cacheBytes/int64(cachePartitions), 0
	}
	f.seen.Memory.Stored[0], f.seen.Memory.Pinned[0] = 100, 100
	f.run()
	return f
}

func (f *fleet) designate(id NodeID) {
	f.apply(meta.Command{Kind: meta.Designate, ID: id, Generation: f.state.Nodes[id].Incarnation, Epoch: f.state.Designated.Epoch})
}

// crash lets the cache lease of a node expire, and the other voters take over from it.
func (f *fleet) crash(id NodeID) {
	f.seen.Nodes[id], f.seen.CacheExpired[id] = Health{DeadFor: 5 * time.Second}, 0
	for p, part := range f.state.All() {
		if g := &f.seen.Partitions[p]; part.Find(id) != nil {
			if part.Cache {
				g.Servers = slices.DeleteFunc(g.Servers, func(s Server) bool { return s.Node == id })
			}
			g.Leader = g.Servers[slices.IndexFunc(g.Servers, func(s Server) bool { return s.Node != id })].Node
		}
	}
}

func (f *fleet) expectCache(want map[NodeID]int) {
	f.Helper()
	cache, _ := f.state.Only(layout.Cache)
	if got := CountReplicas(Current(cache)); !maps.Equal(got, want) || f.state.CacheResets > 0 {
		f.Fatalf("the nodes have %v cache replicas after %d resets, want %v", got, f.state.CacheResets, want)
	}
}

func TestSentinelMasterStoresAndLeadsTheCache(t *testing.T) {
	f := newCacheFleet(t, 1, 800, 1000, 1000, 1000)
	for _, master := range f.state.NodeIDs() {
		f.designate(master)
		f.run()
		if part := f.state.Partitions[firstCache]; f.seen.Partitions[firstCache].Leader != master || len(part.Replicas) != 2 || part.Epoch != 1 {
			t.Errorf("the master is %s, but %s leads %+v", master, f.seen.Partitions[firstCache].Leader, part)
		}
	}

	f = newCacheFleet(t, layout.SplitCount, 800, 1000, 1000, 1000)
	f.designate("n002")
	f.run()
	for p := range f.state.Layout().Cache().All() {
		if leader := f.seen.Partitions[p].Leader; f.state.Partitions[p].Find("n002") != nil && leader != "n002" {
			t.Errorf("%s leads partition %d, which the master stores", leader, p)
		}
	}
}

func TestSmallNodeStoresOnlyDurableData(t *testing.T) {
	f := newCacheFleet(t, 1, 10, 200, 1000, 1000)
	for _, id := range f.state.NodeIDs() {
		f.apply(meta.Command{Kind: meta.SetSentinelPort, ID: id, Generation: f.state.Nodes[id].Incarnation, Port: 1})
	}
	f.seen.Partitions[0].Leader = "n001"
	master := SentinelView{State: f.state, SoleLeader: "n001", Responds: func(NodeID) bool { return true }}.Choice()
	f.designate(master)
	f.run()
	if leader := f.seen.Partitions[0].Leader; master == "n001" || leader == "n001" || f.state.Partitions[0].Find("n001") == nil {
		t.Errorf("the master is %s, and %s leads %+v", master, leader, f.state.Partitions[0])
	}
	f.expectCache(map[NodeID]int{"n002": 1, "n003": 1})

	f.crash("n002")
	f.run()
	f.expectCache(map[NodeID]int{"n003": 1})
}

func TestSplitCacheIsRebuiltEarlyOnlyIfItFits(t *testing.T) {
	f := newCacheFleet(t, layout.SplitCount, 1600, 2000, 2000, 2000)
	f.crash("n003")
	f.run()
	f.expectCache(map[NodeID]int{"n001": 16, "n002": 16})

	f = newCacheFleet(t, layout.SplitCount, 1600, 1200, 1200, 1200)
	before := CountReplicas(Current(f.state))
	f.crash("n003")
	f.run() // it fails if a node gets more than it can hold
	if after := CountReplicas(Current(f.state)); after["n003"] != 1 || after["n001"]+after["n002"] > before["n001"]+before["n002"]+1 {
		t.Errorf("the nodes had %v replicas, and have %v", before, after)
	}

	f.seen.Nodes["n003"], f.evicts = Health{DeadFor: time.Minute}, true
	f.run()
	f.expectCache(map[NodeID]int{"n001": 16, "n002": 16})
}

func TestGrowthSpreadsOnlyTheSplitCache(t *testing.T) {
	f := newCacheFleet(t, layout.SplitCount, 1600, 1200, 1200, 1200)
	durable := f.state.Partitions[0]
	for _, memory := range []int64{1200, 2400, 2400} {
		f.start("", "", memory)
	}
	f.run()
	f.expectCache(map[NodeID]int{"n001": 4, "n002": 4, "n003": 4, "n004": 4, "n005": 8, "n006": 8})
	if f.state.Partitions[0] != durable {
		t.Errorf("the durable partition has changed from %+v to %+v", durable, f.state.Partitions[0])
	}
}

func TestFailedDiskDoesNotMoveTheCache(t *testing.T) {
	f := newCacheFleet(t, 1, 800, 1000, 1000, 1000)
	before := f.state.Partitions[firstCache]
	id := before.Replicas[0].Node
	f.seen.Nodes[id] = Health{Alive: true, Unhealthy: true, DiskFailed: true}
	f.seen.Memory.Disk[id] = DiskRoom{Bytes: 150, Exceeded: true}
	f.run()
	if f.state.Partitions[firstCache] != before {
		t.Errorf("the cache has changed from %+v to %+v", before, f.state.Partitions[firstCache])
	}
}

func TestLeadersGatherWithinTheirKind(t *testing.T) {
	f := newCacheFleet(t, layout.SplitCount, 800, 1000, 1000)
	requests := []GatherRequest{{Partitions: []int{firstCache + 1, firstCache + 5}, Urgent: true}, {Partitions: []int{0, firstCache}, Urgent: true}}
	anchors, granted := new(Gatherer).Next(f.state, &f.seen, requests, time.Now(), time.Second)
	if granted[0] == "" || granted[1] != "" {
		t.Fatalf("the requests are granted on %q", granted)
	}
	f.apply(meta.Command{Kind: meta.SetAnchors, Anchors: anchors})
	f.run()
	if leader := f.seen.Partitions[firstCache+5].Leader; leader != granted[0] || f.state.Anchor(0) != "" {
		t.Errorf("%s leads, and the anchors are %q", leader, anchors)
	}
}

func TestSplitCacheLeavesRoomForDurableData(t *testing.T) {
	f := newCacheFleet(t, layout.SplitCount, 160, 400, 1000, 1000)
	f.seen.Memory.Stored[0], f.seen.Memory.Pinned[0] = 350, 350
	var watch SurplusWatch
	start := time.Now()
	if steps := watch.Steps(f.state, f.seen.Memory, start); len(steps) > 0 {
		t.Fatalf("a brief change leads to %+v", steps)
	}
	f.apply(watch.Steps(f.state, f.seen.Memory, start.Add(raiseSurplusAfter))[0].Command)
	f.run()
	f.expectCache(map[NodeID]int{"n001": 1, "n002": 16, "n003": 15})
}

func TestCacheThatARunningClusterAddsIsFounded(t *testing.T) {
	f := newFleet(t, 16, 3, "abc", 10_000)
	f.state.Cache.First, f.state.Partitions = 16, append(f.state.Partitions, &meta.Partition{Cache: true})
	f.seen.Nodes["n002"] = Health{DeadFor: time.Second}
	f.run()
	f.expectCache(map[NodeID]int{"n001": 1, "n003": 1})
	if epoch := f.state.Partitions[16].Epoch; epoch != 1 {
		t.Errorf("the cache has epoch %d", epoch)
	}
}

func TestShrunkNodeGivesUpItsCacheReplica(t *testing.T) {
	f := newCacheFleet(t, 1, 800, 1000, 1000, 1000)
	replicas := f.state.Partitions[firstCache].Replicas
	shrunk := replicas[1].Node
	f.seen.Memory.Room[shrunk] = Room{Capacity: 200, Ceiling: 250, Usable: 200, Relief: ShedReplicas}
	f.run()

	want := map[NodeID]int{"n001": 1, "n002": 1, "n003": 1}
	delete(want, shrunk)
	f.expectCache(want)
}
