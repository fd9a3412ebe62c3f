package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cachedserver/cached/server/reserve"
)

func TestReusedRunsNeverExposeOldBytes(t *testing.T) {
	const n = 100_001
	key := []byte("key")
	for name, create := range map[string]func(*Keyspace, *DB){
		"set":  func(_ *Keyspace, db *DB) { db.SetString(key, make([]byte, n), 0) },
		"edit": func(_ *Keyspace, db *DB) { db.Edit(key, n) },
		"grow": func(_ *Keyspace, db *DB) { db.Edit(key, 10); db.Edit(key, n) },
		"buffer": func(ks *Keyspace, db *DB) {
			b := ks.Reserve(LongString + 1)
			defer b.Release()
			b.Write(make([]byte, LongString+1))
			db.SetString(key, b.Bytes(), 0)
		},
	} {
		ks, db, _ := opened(t, Options{ReuseRuns: true, Stripes: 1})
		db.LockAll()
		db.SetString(key, bytes.Repeat([]byte("x"), 2*LongString), 0)
		db.Delete(key)
		before := ks.arena.Retained()
		if create(ks, db); ks.arena.Retained() > before-n {
			t.Errorf("%s: no run was reused", name)
		}
		ks.ReleaseRetainedRuns()
		v, _ := db.Peek(key)
		length := len(v.Bytes())
		for _, size := range []int{length + 100, 2 * length} { // in its last page, and in a new run
			if !bytes.Equal(db.Edit(key, size), make([]byte, size)) {
				t.Errorf("%s: a value of %d bytes is not zero", name, size)
			}
		}
		db.Unlock()
	}
}

func TestAFullStoreReusesRunsWithoutLosingKeys(t *testing.T) {
	const limit = 64 << 20
	fill := func(reuse bool) (keys int64, reused int) {
		ks, db, _ := opened(t, Options{ReuseRuns: reuse, MaxMemory: limit, Policy: "allkeys-lru"})
		rng, value := rand.New(rand.NewPCG(1, 2)), make([]byte, 100_000)
		for i := range 2000 { // about half of them evict
			for ks.Over() > 0 && ks.Evict(1000) {
			}
			n, before := 20_000+rng.IntN(80_000), ks.Memory().Resident
			db.LockAll()
			db.SetString(fmt.Append(nil, i), value[:n], 0)
			db.Unlock()
			if after := ks.Memory().Resident; after == before {
				reused++
			} else if after > limit {
				t.Fatalf("%d bytes are resident", after)
			}
		}
		return ks.Memory().Keys, reused
	}
	want, _ := fill(false)
	if keys, reused := fill(true); keys != want || reused < 650 {
		t.Errorf("%d keys, want %d; %d writes reused a run", keys, want, reused)
	}
}

func TestRetainedRunsAreReleased(t *testing.T) {
	const limit = 16 << 20
	for name, release := range map[string]func(*Keyspace){
		"idle":        func(ks *Keyspace) { ks.ReleaseIdleRuns() },
		"charge":      func(ks *Keyspace) { ks.Charge(reserve.Heap, limit) },
		"request":     func(ks *Keyspace) { ks.TryCompact(limit) },
		"lower limit": func(ks *Keyspace) { ks.SetMaxMemory(1) },
	} {
		ks, db, _ := opened(t, Options{ReuseRuns: true, MaxMemory: limit})
		db.LockAll()
		for range 2 {
			db.Edit([]byte("key"), 100_000)
			db.Delete([]byte("key"))
		}
		db.Unlock()
		if ks.ReleaseIdleRuns(); ks.Memory().Pending == 0 {
			t.Fatal("runs were released although they are being reused")
		}
		if release(ks); ks.Memory().Pending != 0 {
			t.Errorf("%s: %d bytes are retained", name, ks.Memory().Pending)
		}
	}
}
