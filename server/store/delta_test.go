package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestDeltaRestoresTheOldBytes(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	random := func(n int) []byte {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte(rng.IntN(256))
		}
		return b
	}
	for range 2000 {
		old := random(rng.IntN(1000))
		base, splices := slices.Clone(old), rng.IntN(4)
		for range splices {
			from := rng.IntN(len(base) + 1)
			base = slices.Replace(base, from, min(from+rng.IntN(20), len(base)), random(rng.IntN(20))...)
		}
		d := makeDelta(old, base)
		if got := d.apply(base); !bytes.Equal(got, old) {
			t.Fatalf("from %x, the delta %x restores %x, want %x", base, d, got, old)
		}
		if splices <= 1 && len(d) > 20+4*deltaBlock {
			t.Fatalf("the delta of %d splices in %d bytes has %d bytes", splices, len(old), len(d))
		}
	}
}

func TestCompactedSavepointKeepsOnlyTheChangesOfSmallValues(t *testing.T) {
	const keys, size = 200, 5000
	ks, db, _ := opened(t, Options{Partitions: 1, Policy: "allkeys-lru"})
	each := func(f func(key []byte)) {
		db.Begin(1, false)
		db.LockAll()
		defer db.Unlock()
		for i := range keys {
			f(fmt.Append(nil, "key", i))
		}
	}
	each(func(key []byte) { db.SetString(key, bytes.Repeat(key, size)[:size], 0) })
	savepoint := reading{ks.Savepoint(0), map[string]string{}, present(ks)}
	for _, change := range []func(key []byte){
		func(key []byte) { db.Expire(key, 1e9) },
		func(key []byte) { db.Edit(key, size)[size/2] = 'x' },
	} {
		each(change)
		if savepoint.sn.Compact(); savepoint.sn.Copies() > keys*128 {
			t.Errorf("the savepoint keeps %d bytes for %d small changes", savepoint.sn.Copies(), keys)
		}
	}
	savepoint.rollBack(t, ks)
	settled(t, ks)
}
