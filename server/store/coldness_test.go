package store

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
)

const rankStart = 1_800_000_000_000 // ms

// withOneColdKey returns a partition with a key from rankStart, and 100 keys that are in use a minute later.
func withOneColdKey(t *testing.T, policy string) (ks *Keyspace, p int) {
	t.Helper()
	ks, err := Open(Options{Partitions: 16, Stripes: 16, Policy: policy, MaxMemory: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	db := ks.View()
	for round := range 3 {
		for i := min(round, 1); i <= 100; i++ {
			key := fmt.Append(nil, "{x}", i)
			db.Begin(rankStart+int64(round)*30_000, false)
			db.LockKey(key)
			db.SetString(key, []byte("v"), 0)
			db.Unlock()
		}
	}
	ks.RankAt(rankStart + 60_000)
	return ks, layout.New(16).Of([]byte("x"))
}

func TestChooseVictimsStopsAtHotKeys(t *testing.T) {
	for _, policy := range []string{"allkeys-adaptive", "allkeys-lru"} {
		ks, p := withOneColdKey(t, policy)
		db := ks.View()
		db.LockAll()
		var victims []string
		db.ChooseVictims(p, "", 1<<20, 512, func(_ int, key []byte) bool {
			victims = append(victims, string(key))
			return true
		})
		db.Unlock()
		if len(victims) != 1 || victims[0] != "{x}0" {
			t.Errorf("%s chose %v, want only the cold key", policy, victims)
		}
	}
}
