package tree

import (
	"fmt"
	"math/rand"
	"testing"
)

// Keys with distinct heads let Move search only the leaf that it starts in.
func TestShortMovesKeepTheOrder(t *testing.T) {
	r := rand.New(rand.NewSource(2))
	key := func(score, id int) []byte {
		return []byte{0, byte(score >> 8), byte(score), 0, byte(id >> 8), byte(id)}
	}
	tr, scores := New(newSlab()), make([]int, 1500)
	for id := range scores {
		scores[id] = 1000 + id/2
		tr.Put(key(scores[id], id), nil)
	}

	for range 10_000 {
		id, step := r.Intn(len(scores)), 2*r.Intn(20)-19
		tr.Move(key(scores[id], id), key(scores[id]+step, id))
		scores[id] += step
	}

	check(t, &tr)
	for id, score := range scores {
		if _, found := tr.Get(key(score, id)); !found {
			t.Fatalf("key %d is missing", id)
		}
	}
}

func TestBuiltTreeSupportsMoveAndDelete(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	for _, width := range []int{6, 240, maxInlineKey + 1} {
		for _, n := range []int{0, 1, 17, 257, 273, 3000} {
			key := func(i int) []byte { return fmt.Appendf(nil, "%0*d", width, i) }
			mem := newSlab()
			tr, ids := New(mem), make([]int, n)
			var b Builder
			b.Begin(&tr)
			for i := range ids {
				ids[i] = 10 * i
				b.Add(key(ids[i]), nil)
			}
			b.Finish()
			check(t, &tr)
			for _, i := range r.Perm(n) {
				to := max(ids[i]+(r.Intn(10*n)-5*n)>>r.Intn(10), 0)
				if _, taken := tr.Get(key(to)); !taken {
					tr.Move(key(ids[i]), key(to))
					ids[i] = to
				}
			}
			check(t, &tr)
			for _, i := range r.Perm(n) {
				if !tr.Delete(key(ids[i])) {
					t.Fatalf("%d keys of %d bytes: key %d is missing", n, width, ids[i])
				}
			}
			if len(mem.chunks) > 0 {
				t.Fatalf("%d keys of %d bytes: %d chunks leaked", n, width, len(mem.chunks))
			}
		}
	}
}
