package goheap

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

func TestMemoryIsReleasedOnceAfterEachLoad(t *testing.T) {
	for _, c := range []struct {
		name     string
		datasets []int64 // MiB, sampled twice per loadEndDelay
		used     int64   // MiB
		want     int
	}{
		{"one load", []int64{10, 20, 20, 20, 20, 20, 20}, 0, 1},
		{"short pauses", []int64{10, 10, 20, 20, 30, 30}, 0, 0},
		{"little data", []int64{3, 3, 3}, 0, 0},
		{"little growth", []int64{40, 40, 40, 49, 49, 49}, 0, 1},
		{"reload after a flush", []int64{40, 40, 40, 0, 10, 10, 10}, 0, 2},
		{"nearly full", []int64{100, 100, 100}, 100, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			ks, err := store.Open(store.Options{Databases: 1, MaxMemory: 128 << 20})
			if err != nil {
				t.Fatal(err)
			}
			defer ks.Close()
			ks.Charge(reserve.Clients, c.used<<20)
			a, heap, binaryReleases := NewStandalone(ks, time.Now()), new(modelHeap), 0
			a.Reset(heap)
			for i, dataset := range c.datasets {
				nowMs := int64(i) * loadEndDelay / 2
				a.ReleaseAfterLoad(dataset<<20, nowMs, nil)
				a.ReleaseAfterLoad(dataset<<20, nowMs, func() { binaryReleases++ })
			}
			if heap.releases != c.want || binaryReleases != c.want {
				t.Errorf("released the heap %d times and the binary %d times, want %d", heap.releases, binaryReleases, c.want)
			}
		})
	}
}
