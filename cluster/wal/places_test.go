package wal

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestPlacesBehaveLikeASlice(t *testing.T) {
	r, segments := rand.New(rand.NewPCG(1, 2)), []*segment{{}, {}, {}}
	random := func() place { return place{segments[r.IntN(len(segments))], r.Int64N(1 << 40), r.Int64N(1 << 33)} }
	var list places
	var want []place
	for step := range 1000 {
		for range 1 + r.IntN(2*blockPlaces) {
			want = append(want, random())
			list.push(want[len(want)-1])
		}
		i, p := r.IntN(len(want)), random()
		if list.replace(i, p) != want[i] || list.at(i) != p {
			t.Fatalf("step %d: place %d was not replaced", step, i)
		}
		want[i] = p
		if n := r.IntN(len(want) + 1); step%2 == 0 {
			list.keep(n)
			want = want[:n]
		} else {
			list.dropFirst(n)
			want = want[n:]
		}
		start, end := len(want)/8, len(want)-len(want)/8
		var got []place
		for _, p := range list.between(start, end) {
			got = append(got, p)
		}
		if list.len() != len(want) || !slices.Equal(got, want[start:end]) {
			t.Fatalf("step %d: the list differs; it has %d places, want %d", step, list.len(), len(want))
		}
	}
}

func TestPlacesArePacked(t *testing.T) {
	var list places
	in := new(segment)
	for i := range int64(blockPlaces) {
		list.push(place{in, i * 16 * 2000, 2000})
	}
	if size := cap(list.blocks[0].packed); size > 6*blockPlaces {
		t.Errorf("%d places take %d bytes", blockPlaces, size)
	}
}
