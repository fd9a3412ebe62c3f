package value

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// replicatedState describes everything about an item that replicas must agree on.
func replicatedState(it *item) string {
	state := fmt.Appendln(nil, it.enc, it.charged)
	if it.enc != Chunked {
		return string(append(state, it.payload...))
	}
	for i := range (len(it.payload) - ChunkHeader) / len(treeHeader(it.payload, 0)) {
		t := openTree(it, i)
		for c := t.SeekAt(0); c.Valid(); c.Next() {
			state = append(append(append(state, c.Key()...), '='), c.Value()...)
		}
	}
	return string(state)
}

func TestFillMatchesSingleInsertions(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	scores := []float64{0, math.Copysign(0, -1), 1, -2.5, 1e18, math.Inf(1), math.Inf(-1)}
	for round := range 3000 {
		lim := &Limits{Entries: r.IntN(12), Bytes: r.IntN(6), Ints: r.IntN(12), Node: r.IntN(30)}
		n, format := r.IntN(20), "m%d"
		if round < 4 {
			n, format = 4000, []string{"m%d", "%0600d"}[round%2] // the long members overflow the batch
		}
		members := make([][]byte, n)
		for i := range members {
			members[i] = fmt.Append(nil, r.IntN(n))
			if r.IntN(10) == 0 || round < 2 {
				members[i] = fmt.Appendf(nil, format, r.IntN(n))
			}
		}
		set, wantSet, zset, wantZSet := NewSet(newItem(), lim), NewSet(newItem(), lim), NewZSet(newItem(), lim), NewZSet(newItem(), lim)
		var list ListBuilder
		list.Begin(newItem(), lim)
		wantList := NewList(newItem(), lim)
		set.Fill(slices.Values(members))
		zset.Fill(func(add func([]byte, float64) bool) {
			for _, m := range members {
				score := scores[hashOf(m)%uint32(len(scores))]
				add(m, score)
				wantZSet.Set(m, score)
				wantSet.Add(m)
				list.Add(m)
				wantList.Push(false, m)
			}
		})
		list.Flush()
		for _, pair := range [][2]Item{{set.it, wantSet.it}, {zset.it, wantZSet.it}, {list.list.it, wantList.it}} {
			if got, want := replicatedState(pair[0].(*item)), replicatedState(pair[1].(*item)); got != want {
				t.Fatalf("round %d: got %.200q, want %.200q", round, got, want)
			}
		}
	}
}

func TestBackwardWalksOfLists(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	values := []string{"", "a", "ba", "7", "-70000", "4611686018427387904", fmt.Sprintf("%070d", 1), fmt.Sprintf("%09000d", 1)}
	for _, node := range []int{0, math.MaxInt} {
		l, positions := NewList(newItem(), &Limits{Entries: math.MaxInt, Node: node}), map[string][]int{}
		var want, got []string
		for i := range 700 {
			v := values[r.IntN(len(values))]
			l.Push(false, []byte(v))
			want, positions[v] = slices.Insert(want, 0, v), slices.Insert(positions[v], 0, i)
		}
		for v := range l.Descend(l.Len() - 1) {
			got = append(got, string(v))
		}
		if !slices.Equal(got, want) {
			t.Errorf("node size %d: Descend yields the wrong elements", node)
		}
		for _, v := range append(values, "absent") {
			if got := slices.Collect(func(yield func(int) bool) { l.LastPositions([]byte(v), yield) }); !slices.Equal(got, positions[v]) {
				t.Errorf("node size %d: LastPositions(%.20q) = %v, want %v", node, v, got, positions[v])
			}
		}
	}
}
