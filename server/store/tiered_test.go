package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/retention"
)

// putHash stores a hash whose content is never read.
func putHash(db *DB, key []byte) {
	db.Create(key, Hash, ListPack, 16)
}

// mixKeys stores keys whose names start with "v" if they end up as cached values, and with "c" otherwise.
func mixKeys(db *DB) (collections int64) {
	for i := range 50 {
		key := func(name string) []byte { return fmt.Append(nil, name, i) }
		for _, name := range []string{"c-plain", "c-persisted", "v-expiring", "v-replaced"} {
			putHash(db, key(name))
		}
		db.SetString(key("v-string"), []byte("v"), 0)
		db.SetString(key("v-replaced"), []byte("v"), 0)
		db.Expire(key("v-expiring"), 1<<40)
		db.Expire(key("c-persisted"), 1<<40)
		db.Expire(key("c-persisted"), 0)
		for _, name := range []string{"c-plain", "c-persisted"} {
			v, _ := db.Get(key(name))
			collections += v.Size()
		}
	}
	return collections
}

func TestCollectionsWithoutTTLOutlastCachedValues(t *testing.T) {
	for policy, victims := range map[string]int{retention.ValuesOnly: 150, retention.ValuesFirst: 250} {
		ks, db, gone := opened(t, Options{Stripes: 8, Policy: policy})
		protected := mixKeys(db)
		if policy == retention.ValuesFirst {
			protected = 0
		}
		if got := ks.Protected(0, ""); got != protected {
			t.Errorf("%s: %d protected bytes, want %d", policy, got, protected)
		}

		for range 1000 {
			ks.Evict(1000)
		}
		if first := slices.IndexFunc(append(*gone, "c"), func(key string) bool { return key[0] == 'c' }); len(*gone) != victims || first != 150 {
			t.Errorf("%s: %d victims, and the first collection follows %d values", policy, len(*gone), first)
		}
	}
}

func TestNewValueGoesBeforeTheCollectionsOfOtherStripes(t *testing.T) {
	ks, db, gone := opened(t, Options{Stripes: 8, Policy: retention.ValuesFirst})
	for i := range 1000 {
		putHash(db, fmt.Append(nil, "c", i))
	}
	for i := range 100 {
		ks.Evict(1000)
		key := fmt.Sprint("v", i)
		db.SetString([]byte(key), []byte("v"), 0)
		if ks.Evict(1000); (*gone)[len(*gone)-1] != key {
			t.Fatalf("%s was evicted before %s", (*gone)[len(*gone)-1], key)
		}
	}
}

func TestCacheOfHashesKeepsItsHitRatioWhenTheyGoLast(t *testing.T) {
	hits := func(policy string) (n int) {
		ks, db, gone := opened(t, Options{Stripes: 4, Policy: policy})
		keys, stored := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.01, 1, 50_000), 0
		for i := range int64(100_000) {
			db.Begin(1000+i, false)
			key := fmt.Append(nil, keys.Uint64())
			if _, ok := db.Get(key); ok {
				n++
				continue
			}
			putHash(db, key)
			if stored++; stored-len(*gone) > 2000 {
				ks.Evict(1000 + i)
			}
		}
		return n
	}
	if last, plain, lru := hits(retention.ValuesFirst), hits(retention.Adaptive), hits("allkeys-lru"); last < plain*99/100 || last <= lru {
		t.Errorf("%d hits, but %d without tiers and %d with LRU", last, plain, lru)
	}
}
