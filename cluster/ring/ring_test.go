package ring

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func members(n, zones int) []Node {
	nodes := make([]Node, n)
	for i := range nodes {
		nodes[i] = Node{ID: fmt.Sprintf("node-%04d", i)}
		if zones > 0 {
			nodes[i].Zone = fmt.Sprint("zone-", i%zones)
		}
	}
	return nodes
}

func loads(table [][]NodeID) map[NodeID]int {
	load := map[NodeID]int{}
	for _, row := range table {
		for _, id := range row {
			load[id]++
		}
	}
	return load
}

// moved counts the copies of b that were not there in a.
func moved(a, b [][]NodeID) int {
	n := 0
	for p := range b {
		for _, id := range b[p] {
			if !slices.Contains(a[p], id) {
				n++
			}
		}
	}
	return n
}

func checkRows(t interface{ Fatalf(string, ...any) }, table [][]NodeID, nodes []Node, replicas int) {
	zone := map[NodeID]string{}
	zones := map[string]int{}
	for _, n := range nodes {
		zone[n.ID] = n.Zone
		zones[n.Zone]++
	}
	for p, row := range table {
		if len(row) != min(replicas, len(nodes)) {
			t.Fatalf("partition %d has %d copies", p, len(row))
		}
		seen, in := map[NodeID]bool{}, map[string]int{}
		for _, id := range row {
			z, member := zone[id]
			if seen[id] || !member {
				t.Fatalf("partition %d: %v has a stranger or one node twice", p, row)
			}
			seen[id] = true
			in[z]++
		}
		if len(zones) >= replicas && len(in) != min(replicas, len(nodes)) {
			t.Fatalf("partition %d: %v shares a zone though there are %d", p, row, len(zones))
		}
	}
}

func TestPlaceProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		partitions := 1 << rapid.IntRange(4, 7).Draw(t, "log2 partitions")
		replicas := rapid.IntRange(1, 5).Draw(t, "replicas")
		zones := rapid.IntRange(0, 5).Draw(t, "zones")
		nodes := members(rapid.IntRange(1, 12).Draw(t, "nodes"), zones)
		var table [][]NodeID
		for turn := range rapid.IntRange(1, 6).Draw(t, "changes") {
			was := table
			table = Place(partitions, replicas, nodes, was)
			checkRows(t, table, nodes, replicas)
			shuffled := rapid.Permutation(nodes).Draw(t, "order")
			if !reflect.DeepEqual(table, Place(partitions, replicas, shuffled, was)) {
				t.Fatalf("depends on the order of the nodes")
			}
			if !reflect.DeepEqual(table, Place(partitions, replicas, nodes, table)) {
				t.Fatalf("not stable: a second call moves again")
			}
			if rapid.Bool().Draw(t, "leave") && len(nodes) > 1 {
				i := rapid.IntRange(0, len(nodes)-1).Draw(t, "who")
				nodes = slices.Delete(slices.Clone(nodes), i, i+1)
			} else {
				z := ""
				if zones > 0 {
					z = fmt.Sprint("zone-", rapid.IntRange(0, zones-1).Draw(t, "zone"))
				}
				nodes = append(slices.Clone(nodes), Node{ID: fmt.Sprintf("new-%d-%d", turn, rapid.Uint32().Draw(t, "id")), Zone: z})
			}
		}
	})
}

// TestJoinsStayEvenAndMoveLittle grows a cluster by one node at a time and
// takes nodes out again.
func TestJoinsStayEvenAndMoveLittle(t *testing.T) {
	const partitions, replicas = 256, 3
	table := Place(partitions, replicas, members(3, 0), nil)
	for n := 4; n <= 40; n++ {
		next := Place(partitions, replicas, members(n, 0), table)
		checkGrowth(t, table, next, n)
		table = next
	}
	for n := 39; n >= 3; n-- {
		carried := loads(table)[members(n+1, 0)[n].ID]
		next := Place(partitions, replicas, members(n, 0), table)
		if m := moved(table, next); float64(m) > 1.2*float64(carried)+1 {
			t.Errorf("a leave at %d nodes moved %d copies, it carried %d", n+1, m, carried)
		}
		table = next
	}
}

func checkGrowth(t *testing.T, was, is [][]NodeID, n int) {
	t.Helper()
	replicas := min(3, n)
	copies := len(is) * replicas
	even := float64(copies) / float64(n)
	for id, load := range loads(is) {
		if off := float64(load) - even; max(off, -off) > max(0.1*even, 1) {
			t.Errorf("%d partitions, %d nodes: %s carries %d, even is %.1f", len(is), n, id, load, even)
		}
	}
	if m := moved(was, is); float64(m) > 1.2*max(even, 1) {
		t.Errorf("%d partitions, %d nodes: one join moved %d, the minimum is %.1f", len(is), n, m, even)
	}
}

// TestALeaveIsSettledInOneCall: nine nodes in three uneven zones, where a node
// that nobody could give to at first can be given to after another's move.
func TestALeaveIsSettledInOneCall(t *testing.T) {
	nodes := members(10, 3)
	table := Place(16, 5, nodes, nil)
	nodes = slices.Delete(nodes, 4, 5)
	table = Place(16, 5, nodes, table)
	if again := Place(16, 5, nodes, table); moved(table, again) != 0 {
		t.Errorf("a second call moves %d copies more", moved(table, again))
	}
}
