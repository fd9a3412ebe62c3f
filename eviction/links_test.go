package eviction

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestQueueLinksSlotsAbove24Bits(t *testing.T) {
	slots := []uint32{0, 1, 1<<16 - 1, firstHighSlot - 1, firstHighSlot, firstHighSlot + 1, 1 << 25}
	for seed := range uint64(20) {
		var l links
		l.low.chunks = make([]*[chunkLen]lowLinks, slices.Max(slots)>>chunkBits+1)
		for _, slot := range slots { // reach would allocate all the chunks in between
			l.low.chunks[slot>>chunkBits] = new([chunkLen]lowLinks)
		}
		q, random := newQueue(), rand.New(rand.NewPCG(1, seed))
		var want []uint32
		for range 200 {
			slot := slots[random.IntN(len(slots))]
			if i := slices.Index(want, slot); i >= 0 {
				q.remove(&l, slot)
				want = slices.Delete(want, i, i+1)
			} else {
				q.push(&l, slot)
				want = append(want, slot)
			}
			var got []uint32
			q.each(&l, func(s uint32) bool { got = append(got, s); return len(got) <= len(want) })
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d: the queue is %d, want %d", seed, got, want)
			}
		}
	}
}
