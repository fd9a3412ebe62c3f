package store

import (
	"fmt"
	"testing"
)

func TestExpiredKeysGoBeforeLiveKeys(t *testing.T) {
	const slot = 1 << 30 // the start of a slot of the wheel
	for name, evict := range map[string]func(*Keyspace){
		"write":       func(ks *Keyspace) { ks.Evict(slot + 100) },
		"reservation": func(ks *Keyspace) { ks.EvictUnlocked(1<<20, 0) },
	} {
		ks, err := Open(Options{Stripes: 1, MaxMemory: 1 << 20, Policy: "allkeys-lru", Clock: func() int64 { return slot + 100 }})
		if err != nil {
			t.Fatal(err)
		}
		db := ks.View()
		db.Begin(slot-1000, false)
		db.LockAll()
		for i := range int64(1000) { // the wheel reaches the expired keys last
			db.SetString(fmt.Append(nil, i), make([]byte, 1200), slot+i/500*1000)
		}
		db.Unlock()
		for i := 0; i < 1000 && ks.Over() > 0; i++ {
			evict(ks)
		}
		if st := ks.Stats(); st.Evicted > 0 || st.Expired == 0 {
			t.Errorf("%s: %d keys evicted, %d expired", name, st.Evicted, st.Expired)
		}
		ks.Close()
	}
}

// Client buffers can take the free memory faster than holes and garbage are returned to the system.
func TestFreedMemoryIsReturnedAheadOfMaxMemory(t *testing.T) {
	const maxMemory, keys = 64 << 20, 14_000
	value := make([]byte, 4000)
	for name, free := range map[string]func(ks *Keyspace, db *DB){
		"holes": func(ks *Keyspace, db *DB) {
			for ks.Maintain(100) {
			}
		},
		"garbage": func(ks *Keyspace, db *DB) { // only the writer runs
			db.LockAll()
			defer db.Unlock()
			for i := range keys / 10 {
				db.ReclaimGarbage()
				db.SetString(fmt.Append(nil, i), value, 0)
			}
		},
	} {
		ks, err := Open(Options{Stripes: 1, MaxMemory: maxMemory, Policy: "allkeys-lru"})
		if err != nil {
			t.Fatal(err)
		}
		db := ks.View()
		db.Begin(1, false)
		db.LockAll()
		for i := range keys + keys/20 {
			db.Select(min(i/8%10, 1)) // the holes are spread over all pages
			db.SetString(fmt.Append(nil, i), value, 0)
		}
		db.Select(0)
		db.Flush(true)
		db.Unlock()

		before := ks.Resident()
		free(ks, db)
		if after := ks.Resident(); after > before+1<<20 || name == "holes" && after > before-2<<20 {
			t.Errorf("%s: resident memory went from %d to %d bytes", name, before, after)
		}
		ks.Close()
	}
}
