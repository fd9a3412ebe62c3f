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
		lim := &Limits{Entries: r.IntN(12), Bytes: r.IntN(6), Ints: r.IntN(12)}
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
		set.Fill(slices.Values(members))
		zset.Fill(func(add func([]byte, float64) bool) {
			for _, m := range members {
				score := scores[hashOf(m)%uint32(len(scores))]
				add(m, score)
				wantZSet.Set(m, score)
				wantSet.Add(m)
			}
		})
		for _, pair := range [][2]Item{{set.it, wantSet.it}, {zset.it, wantZSet.it}} {
			if got, want := replicatedState(pair[0].(*item)), replicatedState(pair[1].(*item)); got != want {
				t.Fatalf("round %d: got %.200q, want %.200q", round, got, want)
			}
		}
	}
}
