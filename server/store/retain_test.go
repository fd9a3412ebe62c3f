package store

import (
	"bytes"
	"fmt"
	"testing"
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
