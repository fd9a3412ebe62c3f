package store_test

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/store"
)

func openWithCache(t *testing.T, partitions int) *store.Keyspace {
	t.Helper()
	ks, err := store.Open(store.Options{Partitions: partitions, Seed: 7})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	ks.SetCache(1, []int{1})
	return ks
}

func fillDatabase(ks *store.Keyspace, n, keys int) {
	db := ks.View()
	db.Select(n)
	db.Begin(1, false)
	for i := range keys {
		key := fmt.Append(nil, "key:", i)
		db.LockKey(key)
		db.SetString(key, key, 0)
		db.Unlock()
	}
}

func TestKeysAreStoredInThePartitionThatTheLayoutNames(t *testing.T) {
	const keys = 500
	for _, partitions := range []int{1, 16, 256} {
		ks := openWithCache(t, partitions)
		fillDatabase(ks, 0, keys)
		fillDatabase(ks, 1, keys)
		check := func() {
			want := map[int]int{}
			for i := range 2 * keys {
				want[ks.Layout().In(i%2).Of(fmt.Append(nil, "key:", i/2))]++
			}
			for p := range ks.Layout().All() {
				if got := ks.PartitionKeys(p); got != want[p] {
					t.Errorf("with %d partitions, partition %d has %d keys, want %d", partitions, p, got, want[p])
				}
			}
		}

		check()
		if ks.Layout().Cache().CanSplit() {
			ks.SetCache(layout.SplitCount, []int{1})
			check()
		}
	}
}

func TestSnapshotOfTheKeyspaceOmitsTheCache(t *testing.T) {
	ks := openWithCache(t, 16)
	fillDatabase(ks, 0, 3)
	fillDatabase(ks, 1, 5)
	sn, err := ks.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()

	records := 0
	for r, err := sn.Next(); err == nil && r != nil; r, err = sn.Next() {
		if records++; r.DB != 0 {
			t.Errorf("the snapshot has a key of database %d", r.DB)
		}
	}
	if records != 3 {
		t.Errorf("the snapshot has %d keys, want 3", records)
	}
}
