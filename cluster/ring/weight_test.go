package ring

import (
	"math"
	"math/rand/v2"
	"testing"
)

func capacity(table [][]NodeID, nodes []Node) float64 {
	least, count := math.Inf(1), loads(table)
	for _, n := range nodes {
		least = min(least, float64(n.Weight)/float64(count[n.ID]))
	}
	return least * float64(len(table))
}

// zonePairs counts the pairs of replicas that share a partition and a zone.
func zonePairs(table [][]NodeID, nodes []Node) (pairs int) {
	zone := map[NodeID]string{}
	for _, n := range nodes {
		zone[n.ID] = n.Zone
	}
	for _, row := range table {
		for i, a := range row {
			for _, b := range row[:i] {
				if zone[a] == zone[b] {
					pairs++
				}
			}
		}
	}
	return pairs
}

func randomCluster(seed uint64, lightest, heaviest int64) (partitions, replicas int, nodes []Node) {
	r := rand.New(rand.NewPCG(seed, 0))
	replicas = 1 + r.IntN(5)
	nodes = members(replicas+1+r.IntN(7), r.IntN(6))
	r.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	for i := range nodes {
		nodes[i].Weight = lightest + r.Int64N(heaviest-lightest+1)
	}
	return []int{1, 16, 16, 64}[r.IntN(4)], replicas, nodes
}

func TestJoinReducesCapacityOnlyToSeparateZones(t *testing.T) {
	for seed := range uint64(400) {
		partitions, replicas, all := randomCluster(seed, 1, 1000)
		table := Place(partitions, replicas, all[:replicas], nil)
		for n := replicas + 1; n <= len(all); n++ {
			next := Place(partitions, replicas, all[:n], table)
			checkRows(t, next, all[:n], replicas)
			if before, after := capacity(table, all), capacity(next, all); after < before && zonePairs(next, all) >= zonePairs(table, all) {
				t.Fatalf("seed %d: node %d reduced the capacity from %v to %v", seed, n, before, after)
			}
			if m := moved(next, Place(partitions, replicas, all[:n], next)); m > 0 {
				t.Fatalf("seed %d: a second call moved %d replicas", seed, m)
			}
			table = next
		}
	}
}

func TestSimilarWeightsMoveNothing(t *testing.T) {
	for seed := range uint64(400) {
		partitions, replicas, nodes := randomCluster(seed, 0, 0)
		table := Place(partitions, replicas, nodes, nil)
		for _, heaviest := range []int64{1000, 1100} {
			_, _, nodes = randomCluster(seed, 1000, heaviest)
			nodes[0].Weight *= int64(seed % 2) // unknown
			if m := moved(table, Place(partitions, replicas, nodes, table)); m > 0 {
				t.Fatalf("seed %d: %d replicas moved between %v", seed, m, nodes)
			}
		}
	}
}

func TestReplicaCountFollowsWeight(t *testing.T) {
	for weight, want := range map[int64]int{1: 0, 30: 4, 100: 12, 200: 16, math.MaxInt64: 16} {
		nodes := []Node{{ID: "a", Weight: 100}, {ID: "b", Weight: 100}, {ID: "c", Weight: 100}, {ID: "d", Weight: weight}}
		for _, current := range [][][]NodeID{nil, Place(16, 3, nodes[:3], nil), Place(16, 3, nodes[1:], nil)} {
			if got := loads(Place(16, 3, nodes, current)); got["d"] != want {
				t.Errorf("weight %d: %v, want %d replicas on d", weight, got, want)
			}
		}
	}
}
