package ring

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

var update = flag.Bool("update", false, "write testdata/growth.txt anew")

const growthDoc = "testdata/growth.txt"

// TestGrowthTable simulates placement at all sizes, holds it to its bounds and
// compares testdata/growth.txt with what comes out.
func TestGrowthTable(t *testing.T) {
	var doc bytes.Buffer
	doc.WriteString(`# Placement at all sizes

Made by ` + "`go test ./cluster/ring -run Growth -update`" + `; a test fails when it is stale.

3 copies of each partition. *Copies a node*: fewest to most, on an even share of partitions x 3 / nodes.
*Moved*: copies that change their node when the last of the nodes joins, and when it leaves again; the least
possible is the share that the new node takes over or carried. With zones: nodes in turn in three zones, no two
copies of a partition in one.

| partitions | nodes | even share | copies a node | moved by a join (least) | moved by a leave (least) | copies a node, three zones |
|-----------:|------:|-----------:|--------------:|------------------------:|-------------------------:|---------------------------:|
`)
	sizes := []int{16, 64, 256, 1024, 4096}
	some := sizes[:suite.Rounds(3, len(sizes))]
	if *update {
		some = sizes
	}
	for _, partitions := range some {
		for _, n := range []int{4, 5, 7, 10, 32, 100, 300, 1000} {
			growthRow(t, &doc, partitions, n)
		}
	}
	if *update {
		if err := os.WriteFile(growthDoc, doc.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	have, err := os.ReadFile(growthDoc)
	if err != nil || !bytes.HasPrefix(have, doc.Bytes()) || len(some) == len(sizes) && len(have) != doc.Len() {
		t.Errorf("%s is stale (%v): run go test ./cluster/ring -run Growth -update", growthDoc, err)
	}
}

func growthRow(t *testing.T, doc *bytes.Buffer, partitions, n int) {
	nodes := members(n, 0)
	before := Place(partitions, 3, nodes[:n-1], nil)
	after := Place(partitions, 3, nodes, before)
	back := Place(partitions, 3, nodes[:n-1], after)
	checkGrowth(t, before, after, n)
	carried := loads(after)[nodes[n-1].ID]
	left := moved(after, back)
	if float64(left) > 1.2*float64(carried) {
		t.Errorf("%d partitions, %d nodes: a leave moved %d, it carried %d", partitions, n, left, carried)
	}
	zoned := members(n, 3)
	inZones := Place(partitions, 3, zoned, nil)
	checkRows(t, inZones, zoned, 3)
	low, high := extremes(after, nodes)
	zlow, zhigh := extremes(inZones, zoned)
	fmt.Fprintf(doc, "| %d | %d | %.1f | %d to %d | %d (%d) | %d (%d) | %d to %d |\n", partitions, n,
		float64(partitions*3)/float64(n), low, high, moved(before, after), partitions*3/n, left, carried, zlow, zhigh)
}

func extremes(table [][]NodeID, nodes []Node) (low, high int) {
	load := loads(table)
	low = len(table)
	for _, n := range nodes {
		low, high = min(low, load[n.ID]), max(high, load[n.ID])
	}
	return low, high
}
