package store

import (
	"fmt"
	"testing"
)

// TestPageEndsCountAgainstMaxMemory uses value sizes that leave up to a fifth of each page
// empty, and then small values, which must get that memory back.
func TestPageEndsCountAgainstMaxMemory(t *testing.T) {
	const limit = 64 << 20
	ks, db, _ := opened(t, Options{MaxMemory: limit, Policy: "allkeys-lru"})
	for _, c := range []struct{ size, percent int }{{13_200, 76}, {10_000, 87}, {1000, 93}} {
		value := make([]byte, c.size)
		for i := range 2 * limit / c.size {
			db.SetString(fmt.Append(nil, c.size, ":", i), value, 0)
			for ks.Over() > 0 && ks.Evict(1) {
			}
			if i%100 == 0 {
				ks.Maintain(64)
			}
		}
		if ks.Maintain(10_000) {
			t.Errorf("values of %d bytes: compaction does not end", c.size)
		}
		if m := ks.Memory(); m.Resident > limit+1<<20 || m.Dataset < int64(limit/100*c.percent) {
			t.Errorf("values of %d bytes: %d KiB of data in %d KiB", c.size, m.Dataset>>10, m.Resident>>10)
		}
	}
}

func TestPageEndsCountBeforeMemoryIsFull(t *testing.T) {
	const limit = 64 << 20
	for _, size := range []int{10_000, 13_200} {
		ks, db, _ := opened(t, Options{MaxMemory: limit, Stripes: 8})
		value := make([]byte, size)
		for i := 0; i < limit/size && ks.Over() <= 0; i++ {
			db.SetString(fmt.Append(nil, i), value, 0)
		}
		if excess := ks.Resident() - limit; excess > 3<<20 { // a few pages per stripe never count
			t.Errorf("values of %d bytes: %d KiB above maxmemory", size, excess>>10)
		}
	}
}
