package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/server/store/heap"
	"github.com/cachedserver/cached/server/value"
)

func indexContents(ix *index) (all []uint64) {
	for from := uint64(0); from < 1<<32; {
		from = ix.next(from, func(frag, handle uint32) bool {
			all = append(all, uint64(frag)<<32|uint64(handle))
			return true
		})
	}
	return all
}

func TestIndexKeepsRecordsOfEveryWidth(t *testing.T) {
	arena := heap.NewArena()
	defer arena.Close()
	// The masks produce uniform fragments, duplicates, and splits that leave one half empty.
	for _, mask := range []uint32{0xffffffff, 0xff000001, 0x003fffff} {
		random := rand.New(rand.NewPCG(1, uint64(mask)))
		ix := newIndex(heap.New(arena, largePages), 0, 0)
		var want []uint64
		for step := range 20_000 {
			if len(want) > 0 && random.IntN(20_000) < step {
				i := random.IntN(len(want))
				ix.remove(uint32(want[i]>>32), uint32(want[i]))
				want = slices.Delete(want, i, i+1)
			} else {
				frag, handle := random.Uint32()&mask, uint32(step+1)
				if random.IntN(100) == 0 {
					handle |= 1 << (15 + random.IntN(13))
				}
				ix.insert(frag, handle)
				record := uint64(frag)<<32 | uint64(handle)
				i, _ := slices.BinarySearch(want, record)
				want = slices.Insert(want, i, record)
			}
			if step%200 == 0 && !slices.Equal(indexContents(ix), want) {
				t.Fatalf("mask %#x: wrong contents after step %d", mask, step)
			}
		}
		if err := ix.heap.Check(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSmallSetsHaveLittleOverhead(t *testing.T) {
	ks, err := Open(Options{Seed: 1, Stripes: 1, Policy: "allkeys-adaptive"})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	const keys, block = 20_000, 120 // headers, a 20-byte key and 20 integers of 4 bytes
	db := ks.View()
	var key, member []byte
	for i := range keys {
		key = fmt.Appendf(key[:0], "key:%016d", i)
		db.LockKey(key)
		set := value.NewSet(db.Create(key, Set, IntSet, 0), &value.Limits{Ints: 512})
		for n := range int64(20) {
			member = strconv.AppendInt(member[:0], 100_000+n, 10)
			set.Add(member)
		}
		db.Unlock()
	}
	if overhead := float64(ks.Memory().Used)/keys - block; overhead > 18 {
		t.Errorf("a key uses %.1f bytes more than its block, want at most 18", overhead)
	}
}
