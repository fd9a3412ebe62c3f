package advisor

import "testing"

func TestNodeWithoutTheCacheDoesNotLimitIt(t *testing.T) {
	var large, small sample
	large.MaxMemory, large.Dataset, large.Led, large.Capacity[0] = 1000<<20, 500<<20, 500<<20, 400<<20
	small.MaxMemory, small.Dataset, small.Capacity[0] = 64<<20, 50<<20, holdsNoCache
	got, want := describe([]sample{small, large}), describe([]sample{large})
	if got.maxMemory != large.MaxMemory || got.capacity != want.capacity {
		t.Errorf("got maxmemory %d and capacities %v, want %d and %v", got.maxMemory, got.capacity, large.MaxMemory, want.capacity)
	}
}
