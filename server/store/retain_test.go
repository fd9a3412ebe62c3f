package store

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/value"
)

func TestSavepointDoesNotCopyDeletedOrReplacedValues(t *testing.T) {
	for _, rollBack := range []bool{false, true} {
		ks, db, _ := opened(t, Options{Partitions: 1, Stripes: 2, Policy: "allkeys-lru"})
		each := func(f func(i int, key []byte)) {
			db.Begin(1, false)
			db.LockAll()
			defer db.Unlock()
			for i := range 1000 {
				f(i, fmt.Append(nil, "key", i))
			}
		}
		each(func(i int, key []byte) { db.SetString(key, bytes.Repeat([]byte{byte(i)}, 1000), 0) })
		before := ks.Memory().Used
		savepoint := reading{ks.Savepoint(0), map[string]string{}, present(ks)}
		each(func(i int, key []byte) {
			if i%2 == 0 {
				db.Delete(key)
			} else {
				db.SetString(key, []byte("new"), 0)
			}
		})
		if n := savepoint.sn.Copies(); n != 0 {
			t.Errorf("the savepoint has copied %d bytes", n)
		}
		if used := ks.Memory().Used; used < before {
			t.Errorf("memory use fell from %d to %d bytes although the values are retained", before, used)
		}
		if rollBack {
			savepoint.rollBack(t, ks)
		}
		savepoint.sn.Close()
		if freed := before - ks.Memory().Used; !rollBack && freed < 900*1000 {
			t.Errorf("only %d bytes were freed", freed)
		} else if rollBack && freed < -100*1000 {
			t.Errorf("the rollback has leaked %d bytes", -freed)
		}
		settled(t, ks)
	}
}

func TestSavepointDoesNotCopyDeletedOrReplacedCollections(t *testing.T) {
	for _, end := range []string{"commit", "rollback", "reload"} {
		ks, db, _ := opened(t, Options{Partitions: 1, Stripes: 2, Policy: "allkeys-lru"})
		each := func(f func(i int, key []byte)) {
			db.Begin(1, false)
			db.LockAll()
			defer db.Unlock()
			for i := range 300 {
				f(i, fmt.Append(nil, "job", i))
			}
		}
		each(func(i int, key []byte) {
			it := db.Create(key, Hash, ListPack, 0)
			value.InitPacked(it)
			h := value.OpenHash(it, &itemLimits)
			for field := range 1 + i%20 {
				h.Set(fmt.Append(nil, field), bytes.Repeat([]byte{byte(i)}, 1000), 0)
			}
		})
		savepoint := reading{ks.Savepoint(0), map[string]string{}, present(ks)}
		each(func(i int, key []byte) {
			if i%2 == 0 {
				db.Delete(key)
			} else {
				db.SetString(key, []byte("new"), 0)
			}
		})
		if n := savepoint.sn.Copies(); n != 0 {
			t.Errorf("the savepoint has copied %d bytes", n)
		}
		if end == "reload" {
			ks.Clear(0)
		}
		for ks.Maintain(100) { // this would free chunks that were released too early
		}
		if end != "commit" {
			savepoint.rollBack(t, ks)
		}
		savepoint.sn.Close()
		settled(t, ks)
		expectNoLeak(t, ks)
	}
}

func TestDeletingAllKeysRollsBackInPlace(t *testing.T) {
	for _, rollBack := range []bool{false, true} {
		ks, db, _ := opened(t, Options{Partitions: 16, Policy: "allkeys-lru"})
		p := layout.New(16).Of([]byte("job"))
		s, keys := &ks.of(p)[0], 0
		db.Begin(1, false)
		for ; s.dbs[0] == nil || len(s.dbs[0].dir) < bigDir; keys++ {
			db.SetString(fmt.Append(nil, "{job}", keys), []byte("v"), 0)
		}
		sn := ks.Savepoint(p)
		for i := range keys {
			db.Delete(fmt.Append(nil, "{job}", i))
		}
		if rollBack && !sn.RollBack() {
			t.Error("the partition must be reloaded")
		}
		sn.Close()
		if rollBack && s.keys() != keys {
			t.Errorf("%d of %d keys were restored", s.keys(), keys)
		} else if !rollBack && s.dbs[0] != nil {
			t.Error("the empty index was kept")
		}
		settled(t, ks)
	}
}
