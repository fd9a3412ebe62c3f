// Package ring says which nodes carry which partition: consistent hashing with
// virtual nodes, bounded load, weights and zones.
//
// Place begins with what is: copies stay where they are as long as their node
// is a member, no zone is crowded without need and no node carries more than
// its share. What is missing is taken clockwise from the partition's point on
// the ring, past nodes that are full. So a join moves to the new node just its
// share and nothing else; a leave moves just what the node carried. Equal input
// gives equal output on every machine.
package ring

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// NodeID names a node.
type NodeID = string

// Node is a place for copies.
type Node struct {
	ID   NodeID
	Zone string // copies of a partition go to different zones, where there are enough

	// Weight is the node's usable memory. 0 means unknown, and counts as the smallest known weight.
	Weight int64
}

// pointsPerNode is the number of virtual nodes: enough that the neighbours of
// a node's points are spread over all others.
const pointsPerNode = 32

type point struct {
	hash uint64
	node int
}

// placement is the table while it is made.
type placement struct {
	nodes   []Node // in order of ID
	zone    []int  // of each node
	zones   int
	limits  Limits
	table   [][]int // partition -> nodes
	carried [][]int // node -> partitions
	points  []point // sorted
	share   []int   // replica count up to which the walk fills each node; the rest goes to the lightest
}

// Place returns for each partition the nodes that shall carry it, min(replicas,
// len(nodes)) of them. current is what is, most wanted first, or nil; nodes that
// are no members are left out of it.
func Place(partitions, replicas int, nodes []Node, current [][]NodeID) [][]NodeID {
	return PlaceWithin(partitions, replicas, nodes, current, Limits{})
}

// PlaceWithin is Place for nodes with limited room. It moves a replica only to a node that has room for it.
// A missing replica goes to a node without room only if no node has any.
func PlaceWithin(partitions, replicas int, nodes []Node, current [][]NodeID, limits Limits) [][]NodeID {
	replicas = min(replicas, len(nodes))
	if replicas == 0 {
		return make([][]NodeID, partitions)
	}
	pl := newPlacement(partitions, nodes)
	pl.limits = limits
	pl.keep(replicas, current)
	pl.divide(partitions * replicas)
	for p := range pl.table {
		for len(pl.table[p]) < replicas {
			pl.add(p, pl.walk(p, pl.candidates(p)))
		}
	}
	pl.spread()
	pl.level()
	return pl.names()
}

func newPlacement(partitions int, nodes []Node) *placement {
	pl := &placement{
		nodes:   slices.SortedFunc(slices.Values(nodes), func(a, b Node) int { return cmp.Compare(a.ID, b.ID) }),
		zone:    make([]int, len(nodes)),
		table:   make([][]int, partitions),
		carried: make([][]int, len(nodes)),
		points:  make([]point, 0, len(nodes)*pointsPerNode),
	}
	pl.weigh()
	numbers := map[string]int{}
	for i, n := range pl.nodes {
		z, known := numbers[n.Zone]
		if !known {
			z = len(numbers)
			numbers[n.Zone] = z
		}
		pl.zone[i] = z
		for v := range pointsPerNode {
			pl.points = append(pl.points, point{hash(n.ID, uint64(v)), i})
		}
	}
	pl.zones = len(numbers)
	slices.SortFunc(pl.points, func(a, b point) int {
		return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(a.node, b.node))
	})
	return pl
}

func hash(id NodeID, n uint64) uint64 {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], n)
	d := xxhash.New()
	d.WriteString(id) //nolint:errcheck // a hash takes everything
	d.Write(b[:])     //nolint:errcheck // the same
	return d.Sum64()
}

func (pl *placement) keep(replicas int, current [][]NodeID) {
	index := make(map[NodeID]int, len(pl.nodes))
	for i, n := range pl.nodes {
		index[n.ID] = i
	}
	for p := range min(len(current), len(pl.table)) {
		for _, id := range current[p] {
			i, member := index[id]
			if member && len(pl.table[p]) < replicas && !slices.Contains(pl.table[p], i) {
				pl.add(p, i)
			}
		}
	}
}

func (pl *placement) add(p, node int) {
	pl.table[p] = append(pl.table[p], node)
	pl.carried[node] = append(pl.carried[node], p)
}

// move gives from's copy of p to another node.
func (pl *placement) move(p, from, to int) {
	pl.table[p][slices.Index(pl.table[p], from)] = to
	at := slices.Index(pl.carried[from], p)
	pl.carried[from] = slices.Delete(pl.carried[from], at, at+1)
	pl.carried[to] = append(pl.carried[to], p)
}

// inZone counts p's copies in a zone.
func (pl *placement) inZone(p, zone int) int {
	n := 0
	for _, node := range pl.table[p] {
		if pl.zone[node] == zone {
			n++
		}
	}
	return n
}

// walk picks a node for one more copy of p: of the least crowded zone, the
// first clockwise that has room, else the least loaded. A partition with a surplus always gets the least loaded.
func (pl *placement) walk(p int, allowed filter) int {
	crowd := pl.leastCrowd(p, allowed)
	fallback := -1
	start, _ := slices.BinarySearchFunc(pl.points, hash("partition", uint64(p)), func(a point, h uint64) int {
		return cmp.Compare(a.hash, h)
	})
	for i := range pl.points {
		n := pl.points[(start+i)%len(pl.points)].node
		if slices.Contains(pl.table[p], n) || pl.inZone(p, pl.zone[n]) > crowd || !allowed(p, n) {
			continue
		}
		if len(pl.carried[n]) < pl.share[n] && pl.surplus(p) == 0 {
			return n
		}
		if fallback < 0 || pl.hasMoreRoom(n, fallback, pl.surplus(p)) {
			fallback = n
		}
	}
	return fallback
}

// leastCrowd is the smallest number of p's copies in any zone that still has an
// allowed node without one. It is len(pl.nodes) if there is no such node.
func (pl *placement) leastCrowd(p int, allowed filter) int {
	least := len(pl.nodes)
	for n, zone := range pl.zone {
		if !slices.Contains(pl.table[p], n) && allowed(p, n) {
			least = min(least, pl.inZone(p, zone))
		}
	}
	return least
}

// spread moves copies out of crowded zones into emptier ones.
func (pl *placement) spread() {
	if pl.zones == 1 {
		return
	}
	for p := range pl.table {
		for pl.spreadOne(p) {
		}
	}
}

func (pl *placement) spreadOne(p int) bool {
	crowded, most := -1, 0
	for _, n := range pl.table[p] {
		c := pl.inZone(p, pl.zone[n])
		if c > most || (c == most && pl.load(n).compare(pl.load(crowded)) > 0) {
			crowded, most = n, c
		}
	}
	if pl.leastCrowd(p, pl.accepts)+1 >= most {
		return false
	}
	pl.move(p, crowded, pl.walk(p, pl.accepts))
	return true
}
