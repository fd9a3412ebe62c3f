package placement

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// keepKeys applies rebuild-evicts to all nodes, and runs the plans.
func (f *fleet) keepKeys(keep bool) {
	f.Helper()
	for id, room := range f.seen.Memory.Room {
		room.KeepsKeys = keep
		f.seen.Memory.Room[id] = room
	}
	f.run()
}

func (f *fleet) kill(id NodeID) {
	f.seen.Nodes[id] = Health{DeadFor: time.Hour}
	for p := range f.seen.Partitions {
		g := &f.seen.Partitions[p]
		for i := range g.Servers {
			if s := &g.Servers[i]; s.Node == id {
				s.Contact = false
			} else if g.Leader == id {
				g.Leader = s.Node
			}
		}
	}
}

func (f *fleet) expectReplicas(when string, id NodeID, want int) {
	f.Helper()
	if got := f.state.Carries(id); got != want {
		f.Errorf("%s: node %s has %d replicas, want %d", when, id, got, want)
	}
}

func TestRebuildOfEvictableKeysWaitsForRoom(t *testing.T) {
	for name, resume := range map[string]func(*fleet){
		"rebuild-evicts": func(f *fleet) { f.evicts = true; f.keepKeys(false) },
		"replacement":    func(f *fleet) { f.start("", "c", 800); f.keepKeys(true) },
	} {
		f := newFleet(t, 16, 3, "abcabc", 800)
		f.kill("n006")
		f.keepKeys(true)
		f.expectReplicas("without room", "n006", 8)
		resume(f)
		f.expectReplicas(name, "n006", 0)
	}
}

func TestFullCacheRestartsDrainsAndShrinks(t *testing.T) {
	f := newFleet(t, 16, 3, "aaaa", 1200)
	f.start("n001", "a", 1200)
	f.keepKeys(true)
	f.expectReplicas("after a restart", "n001", 12)

	f.evicts = true
	f.apply(meta.Command{Kind: meta.Drain, ID: "n004"})
	f.run()
	f.expectReplicas("after a drain", "n004", 0)

	f = newFleet(t, 1, 3, "aaa", 100)
	f.start("n001", "a", 25)
	f.keepKeys(true)
	f.expectReplicas("after one node has shrunk", "n001", 0)
	f.evicts = true
	f.start("n002", "a", 25)
	if f.keepKeys(true); f.state.Carries("n001")+f.state.Carries("n002") == 0 {
		t.Error("two nodes have shrunk, and the partition stays with one replica")
	}
}

func TestOverfullFollowerGivesUpReplicasUnlessAQuorumNeedsThem(t *testing.T) {
	for name, x := range map[string]struct {
		relief   Relief
		replicas int
		deadPeer bool
		sheds    bool
	}{
		"brief shortage": {ShedLeaders, 3, false, false},
		"long shortage":  {ShedReplicas, 3, false, true},
		"dead peer":      {ShedReplicas, 3, true, false},
		"two replicas":   {ShedReplicas, 2, false, false},
	} {
		f := newFleet(t, 16, x.replicas, "aaa", 1600)
		before := f.state.Carries("n001")
		if x.deadPeer {
			f.kill("n003")
		}
		f.seen.Nodes["n001"] = Health{Alive: true}
		f.seen.Memory.Room["n001"] = Room{Capacity: 550, Ceiling: 1600, Crowded: true, Relief: x.relief}
		if f.keepKeys(true); !x.sheds {
			f.expectReplicas(name, "n001", before)
			continue
		}
		f.expectReplicas(name, "n001", 5)
		f.seen.Memory.Room["n001"] = Room{Capacity: 1600, Ceiling: 1600}
		f.keepKeys(true)
		f.expectReplicas("after the shortage", "n001", before)
	}
}

func TestOtherNodesDoNotEvictForANodeThatReturnsSmaller(t *testing.T) {
	f := newFleet(t, 16, 3, "aaaaaa", 920)
	f.start("n001", "a", 230)
	f.keepKeys(true)
	for _, id := range f.state.NodeIDs()[1:] {
		f.expectReplicas("with too little headroom for another", id, 8)
	}
	f.start("n001", "a", 920)
	f.keepKeys(true)
	f.expectReplicas("with its former memory", "n001", 8)
}

// A new controller may miss the reports of nodes that the leaders still reach.
func TestNothingIsEvictedForTwoUnreachableNodes(t *testing.T) {
	f := newFleet(t, 16, 3, "aaaaaa", 800)
	for _, r := range f.state.Partitions[0].Replicas[1:] {
		f.seen.Nodes[r.Node] = Health{DeadFor: time.Hour}
	}
	f.keepKeys(true)
	for _, id := range f.state.NodeIDs() {
		f.expectReplicas("without room", id, 8)
	}
}

func TestReplicaDoesNotReturnToANodeThatHasJustShrunk(t *testing.T) {
	f := newFleet(t, 1, 3, "aaa", 1000)
	f.seen.Memory.Pinned[0], f.seen.Memory.Stored[0] = 100, 100
	shrunk := f.state.Partitions[0].Replicas[1].Node
	f.seen.Memory.Room[shrunk] = Room{Capacity: 60, Ceiling: 70, Usable: 60, Relief: ShedReplicas}
	f.run()
	f.seen.Memory.Room[shrunk] = Room{Capacity: 60, Ceiling: 70, Usable: 60}
	f.run()
	f.expectReplicas("before the metadata has its new size", shrunk, 0)
}
