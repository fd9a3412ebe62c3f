package radix

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortSliceMatchesStableSort(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	special := []float64{0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1), math.NaN(), 1, -1}
	for kind, draw := range []func() float64{
		r.NormFloat64,
		func() float64 { return math.Float64frombits(r.Uint64() >> r.IntN(64)) },
		func() float64 { return special[r.IntN(len(special))] },
	} {
		for _, n := range []int{0, 1, 2, maxInsertion, maxInsertion + 1, 300, 5000, maxBuffered + 1} {
			values, got := make([]float64, n), make([]int, n)
			for i := range n {
				values[i], got[i] = draw(), i
			}
			want := slices.Clone(got)
			slices.SortStableFunc(want, func(i, j int) int { return cmp.Compare(values[i], values[j]) })
			SortSlice(got, func(i int) uint64 { return FloatKey(values[i]) }, cmp.Compare[int])
			if !slices.Equal(got, want) {
				t.Errorf("distribution %d: wrong order of %d values", kind, n)
			}
		}
	}
}
