package tree

import (
	"encoding/binary"
	"fmt"
	"math/rand"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// Whatever range is cut out of trees of three levels, the rest is whole and nothing
// leaks.
func TestCutLeavesTheRestAndLosesNothing(t *testing.T) {
	suite.Extended(t)
	for seed := int64(1); seed <= 6; seed++ {
		r := rand.New(rand.NewSource(seed))
		mem := newSlab()
		tr := New(mem)
		var model []pair
		for i := range 20_000 {
			key := binary.BigEndian.AppendUint32(nil, uint32(i))
			value := []byte(fmt.Sprint("value ", i))
			if r.Intn(500) == 0 {
				value = make([]byte, 2000)
			}
			tr.Put(key, value)
			model = append(model, pair{key, value})
		}
		for len(model) > 0 {
			from := r.Intn(len(model))
			n := 1 + r.Intn(min(len(model)-from, 1<<r.Intn(15)))
			freeAll(mem, tr.Cut(from, n, nil))
			model = append(model[:from:from], model[from+n:]...)
			check(t, &tr)
			if len(model)%7 == 0 {
				sameOrder(t, &tr, model)
			}
		}
		if len(mem.chunks) != 0 {
			t.Fatalf("seed %d: %d chunks leaked", seed, len(mem.chunks))
		}
	}
}

// A filled sequence has all values in their order, and changes as any other.
func TestFillMakesASequence(t *testing.T) {
	for _, n := range []int{1, 2, 255, 256, 257, 5000, 80_000} {
		r := rand.New(rand.NewSource(int64(n)))
		mem := newSlab()
		tr := NewSequence(mem)
		value := func(i int) []byte {
			if i%1000 == 7 {
				return make([]byte, 700)
			}
			return fmt.Appendf(nil, "%d%s", i, "value"[:i%6])
		}
		tr.Fill(n, value)
		check(t, &tr)
		i := 0
		for c := tr.SeekAt(0); c.Valid(); c.Next() {
			if string(c.Value()) != string(value(i)) {
				t.Fatalf("%d: value %d is %q", n, i, c.Value())
			}
			i++
		}
		if i != n || tr.Len() != n {
			t.Fatalf("%d: %d values, length %d", n, i, tr.Len())
		}
		for range 500 {
			if at := r.Intn(tr.Len() + 1); r.Intn(2) == 0 || tr.Len() == 0 || at == tr.Len() {
				tr.InsertAt(at, []byte("new"))
			} else {
				tr.DeleteRange(at, min(tr.Len()-at, 1+r.Intn(300)))
			}
		}
		check(t, &tr)
		freeAll(mem, tr.Append(nil))
		if len(mem.chunks) != 0 {
			t.Fatalf("%d: %d chunks leaked", n, len(mem.chunks))
		}
	}
}
