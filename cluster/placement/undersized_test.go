package placement

import (
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

// newCache is newFleet with 16 partitions, on nodes that all run this release.
func newCache(t *testing.T, replicas int, zones string, memory int64) *fleet {
	f := newFleet(t, 16, replicas, zones, memory)
	f.upgrade()
	f.seen.Memory.Disk = map[NodeID]DiskRoom{}
	return f
}

func (f *fleet) upgrade() {
	f.version = meta.FeatureRelease12
	for _, n := range f.state.Nodes {
		n.Version = f.version
	}
	f.state.Feature = f.version
}

// resize changes the maxmemory of a node, which keeps its replicas.
func (f *fleet) resize(id NodeID, memory int64, settled bool) {
	f.seen.Memory.Room[id] = Room{Capacity: memory, Ceiling: memory, Usable: memory}
	if settled {
		f.state.Nodes[id].Memory = memory
	}
	f.run()
}

// protect makes some bytes of each partition unevictable.
func (f *fleet) protect(bytes int64) {
	for p := range f.state.Partitions {
		f.seen.Memory.Pinned[p] = bytes
	}
}

func TestRebuildLeavesRoomForProtectedWrites(t *testing.T) {
	const memory, protected = 800, 78 // of 100 bytes per partition
	f := newCache(t, 3, "aaaaaa", memory)
	f.evicts = true
	f.protect(protected)
	f.kill("n006")
	f.run()
	for _, id := range f.state.NodeIDs() {
		if got := f.state.Carries(id) * protected; got > memory*7/8 {
			t.Errorf("node %s holds %d protected bytes of %d", id, got, memory)
		}
	}
}

func TestFullCacheSpreadsTheReplicasOfALostNode(t *testing.T) {
	for _, zones := range []string{"aaaaaa", "abcabc"} {
		f := newCache(t, 3, zones, 800)
		f.evicts = true
		f.kill("n006")
		f.run()
		f.expectReplicas(zones, "n006", 0)
		for _, id := range f.state.NodeIDs() {
			if got := f.state.Carries(id); got > 11 {
				t.Errorf("%s: keys are evicted until node %s holds %d of the 48 replicas", zones, id, got)
			}
		}
	}
}

func TestNodeThatReturnsSmallerGetsOnlyTheReplicasThatFit(t *testing.T) {
	f := newCache(t, 3, "aaa", 1600)
	f.start("n001", "a", 400)
	f.run()
	f.expectReplicas("with a quarter of the memory", "n001", 3)

	f.start("n001", "a", 1200)
	f.run()
	f.expectReplicas("with three quarters", "n001", 11)

	f.start("n001", "a", 1600)
	f.run()
	f.expectReplicas("with its former memory", "n001", 16)
}

func TestSmallVoterGetsNoReplicaForWhichKeysWouldBeEvicted(t *testing.T) {
	f := newFleet(t, 1, 2, "aa", 100)
	f.upgrade()
	voter := f.start("", "a", 25)
	f.kill("n002")
	f.run()
	f.expectReplicas("after a data node has failed", voter, 0)
}

func TestUndersizedNodeGivesUpReplicas(t *testing.T) {
	for name, x := range map[string]struct {
		change func(*fleet)
		want   int
	}{
		"half of the memory":       {func(f *fleet) { f.resize("n001", 850, true) }, 7},
		"a quarter less memory":    {func(f *fleet) { f.resize("n001", 1500, true) }, 16},
		"others may follow":        {func(f *fleet) { f.resize("n001", 850, false) }, 16},
		"a majority is small":      {func(f *fleet) { f.state.Nodes["n002"].Memory = 850; f.resize("n001", 850, true) }, 16},
		"the quorum needs it":      {func(f *fleet) { f.kill("n003"); f.resize("n001", 850, true) }, 16},
		"during an upgrade":        {func(f *fleet) { f.state.Feature--; f.resize("n001", 850, true) }, 16},
		"nothing would be evicted": {func(f *fleet) { f.seen.Memory.Pinned = f.seen.Memory.Stored; f.resize("n001", 850, true) }, 16},
		"it has protected keys":    {func(f *fleet) { f.protect(1); f.resize("n001", 850, true) }, 16},
		"a crowded disk":           {func(f *fleet) { f.seen.Memory.Disk["n001"] = DiskRoom{850, true}; f.run() }, 8},
		"a disk that cannot write": {func(f *fleet) { f.seen.Memory.Disk["n001"] = DiskRoom{Bytes: 1}; f.run() }, 16},
	} {
		f := newCache(t, 3, "aaa", 2000)
		x.change(f)
		f.expectReplicas(name, "n001", x.want)

		clear(f.seen.Memory.Disk)
		f.resize("n001", 2000, true)
		f.expectReplicas(name+", with room again", "n001", 16)
	}
}

func TestFullCacheOnMixedNodesKeepsItsReplicas(t *testing.T) {
	f := newCache(t, 3, "aaa", 2200)
	f.start("n001", "a", 1600)
	f.run()
	f.expectReplicas("after a restart of the node that limits the cache", "n001", 16)
}
