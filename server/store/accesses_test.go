package store

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
)

// TestAccessSamplesReachTheSameKeys: what one node tells of its accesses names the keys
// of another, however many stripes a partition has.
func TestAccessSamplesReachTheSameKeys(t *testing.T) {
	const keys, read = 200, 20
	for _, parts := range []int{1, 16} {
		a, here, _ := opened(t, Options{Partitions: parts, Policy: "allkeys-lfu"})
		b, there, _ := opened(t, Options{Partitions: parts, Policy: "allkeys-lfu"})
		key := func(i int) []byte { return fmt.Appendf(nil, "{a}%d", i) }
		for i := range keys {
			here.SetString(key(i), []byte("v"), 0)
			there.SetString(key(i), []byte("v"), 0)
		}
		p := layout.New(parts).Of(key(0))
		for i := range read {
			for range 100 {
				here.Get(key(i))
			}
			samples := a.AccessSamples(p, nil)
			if len(samples) != 1 {
				t.Errorf("%d partitions: %d samples of one key", parts, len(samples))
			}
			b.ApplyAccessSamples(p, samples, 1000)
		}
		if left := a.AccessSamples(p, nil); len(left) != 0 {
			t.Errorf("%d partitions: %d accesses are told again", parts, len(left))
		}
		freq := func(i int) uint8 {
			v, _ := there.Peek(key(i))
			f, _ := v.Freq()
			return f
		}
		most := uint8(0)
		for i := read; i < keys; i++ {
			most = max(most, freq(i))
		}
		for i := range read {
			if freq(i) <= most {
				t.Errorf("%d partitions: key %d was read, and counts no more than others", parts, i)
			}
		}
	}
}

func TestEachAccessSampleIsTakenOnceInRotation(t *testing.T) {
	var set accessSamples
	var got []uint32
	take := func(n int) { set.take(n, func(frag uint32) { got = append(got, frag) }) }
	for _, frag := range []uint32{255, 0, 63, 64, 200, 63} {
		set.add(frag, 256)
	}
	take(3)
	set.add(1, 256)
	take(10)
	take(10)
	if want := "[0 63 64 200 255 1]"; fmt.Sprint(got) != want {
		t.Errorf("took %v, want %s", got, want)
	}
}
