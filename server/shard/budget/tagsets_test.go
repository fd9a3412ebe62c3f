package budget

import (
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/store"
)

func TestNodeFullOfProtectedKeysKeepsTagSetsWhileOtherNodesHaveValues(t *testing.T) {
	const collection, value = 1 << 60, 2 << 60 // coldness
	cache := store.Group{Prefix: "(db1)", Evicts: true, Tiered: true}
	if !cache.GoesLast(collection) || cache.GoesLast(value) {
		t.Fatal("the coldness of the tiers has changed")
	}
	cached := func(bytes int64, coldness uint64) []Usage {
		return []Usage{{Prefix: cache.Prefix, Stored: bytes, Evictable: bytes, Coldness: coldness}}
	}

	for _, c := range []struct {
		name        string
		here, there []Usage
		bothCrowded bool
		evicts      bool
	}{
		{"values on the other node", cached(1<<20, collection), cached(1000, value), false, false},
		{"values on this node", cached(1<<20, value), cached(1000, value), false, true},
		{"no values anywhere", cached(1<<20, collection), cached(1000, collection), false, true},
		{"a cache of collections", cached(8<<20, collection), cached(1000, value), false, true},
		{"both nodes run short", cached(1<<20, collection), cached(1000, value), true, true},
	} {
		// Node a stores the durable partition 0 and the cache partition 1, and node b the cache partition 2.
		a, b := []cluster.Replica{{Node: "a"}}, []cluster.Replica{{Node: "b"}}
		topology := &cluster.Topology{Nodes: []cluster.NodeInfo{{ID: "a"}, {ID: "b"}},
			Partitions: []cluster.Partition{{Leader: "a", Replicas: a}, {Leader: "a", Replicas: a}, {Leader: "b", Replicas: b}}}
		if c.bothCrowded {
			topology.Partitions[0].Replicas = append(a, b...)
		}
		measure := func(led ...Partition) Local {
			return Local{Now: 1000, MaxMemory: testMemory, Capacity: testMemory, Topology: topology, Groups: []store.Group{{}, cache}, Led: led}
		}
		pl, other := New("a", 1, 3), New("b", 2, 3)
		other.Update(measure(Partition{2, c.there}))
		if _, err := pl.Receive("b", other.Reports(true)[0].Body, 1000); err != nil {
			t.Fatal(err)
		}
		pl.Update(measure(Partition{0, []Usage{{Stored: testMemory - c.here[0].Stored}}}, Partition{1, c.here}))

		if x, ours := pl.NextEviction(); ours != c.evicts || ours && x.Partition != 1 {
			t.Errorf("%s: the node evicts %+v: %v, want %v", c.name, x, ours, c.evicts)
		}
		if feasible := pl.Feasible(Write{Bytes: 1000}); feasible != c.evicts { // otherwise the write would wait in vain
			t.Errorf("%s: a protected write is feasible: %v, want %v", c.name, feasible, c.evicts)
		}
	}
}
