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
