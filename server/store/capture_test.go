package store

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
)

func TestACapturedKeyIsNotEvicted(t *testing.T) {
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-adaptive"} {
		ks, db, _ := opened(t, Options{Partitions: 16, Policy: policy})
		for _, key := range []string{"{p}source", "{p}a", "{p}b"} {
			db.SetString([]byte(key), make([]byte, 100_000), 0)
		}
		evictAll := func() (keys []string) {
			db.EvictIn(layout.New(16).Of([]byte("p")), "", 1<<30, 10, func(_ int, key []byte) { keys = append(keys, string(key)) })
			return slices.Sorted(slices.Values(keys))
		}
		db.Capture([]byte("{p}source"), []byte("name"), 0)
		if got := evictAll(); !slices.Equal(got, []string{"{p}a", "{p}b"}) {
			t.Errorf("%s evicted %q during the capture", policy, got)
		}
		ks.ExpireCaptures(1)
		if got := evictAll(); !slices.Equal(got, []string{"{p}source"}) {
			t.Errorf("%s evicted %q after the capture", policy, got)
		}
	}
}
