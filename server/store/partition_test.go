package store_test

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
)

func partitioned(t *testing.T, n int) *store.Keyspace {
	t.Helper()
	ks, err := store.Open(store.Options{Partitions: n, Policy: "allkeys-lru", MaxMemory: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	return ks
}

func put(db *store.DB, key, val string, at int64) {
	k := []byte(key)
	db.Begin(1, false)
	db.LockKey(k)
	defer db.Unlock()
	db.SetString(k, []byte(val), at)
}

func TestAPartitionIsCountedClearedAndScannedAlone(t *testing.T) {
	for _, parts := range []int{1, 4, 16} {
		t.Run(fmt.Sprint(parts), func(t *testing.T) { countClearAndScan(t, parts) })
	}
}

func countClearAndScan(t *testing.T, parts int) {
	ks := partitioned(t, parts)
	db := ks.View()
	want, slot, inSlot := make([]int, parts), protocol.Slot([]byte("key:1")), 0
	for i := range 5000 {
		key := fmt.Sprint("key:", i)
		put(db, key, "v", 0)
		want[layout.New(parts).Of([]byte(key))]++
		if protocol.Slot([]byte(key)) == slot {
			inSlot++
		}
	}
	for p := range parts {
		db.RestrictTo(p)
		n, c := 0, ks.CursorOf(p)
		for again := true; again; again = c != 0 && ks.PartitionAt(layout.Durable, c) == p {
			c = db.Scan(c, 10, func([]byte, store.Value) { n++ })
		}
		if n != want[p] || db.Len() != want[p] || ks.PartitionKeys(p) != want[p] || db.Partition() != p {
			t.Errorf("partition %d: %d scanned, %d counted, want %d", p, n, db.Len(), want[p])
		}
	}
	found := 0
	db.InSlot(slot, func([]byte) bool { found++; return true })
	if found != inSlot {
		t.Errorf("%d keys in a slot, want %d", found, inSlot)
	}
	last := parts - 1
	ks.Clear(last)
	db.RestrictTo(-1)
	if got := db.Len(); got != 5000-want[last] || ks.PartitionBytes(last) != 0 || db.Partition() != -1 {
		t.Errorf("after clearing one: %d keys", got)
	}
}

func TestKeysOfOneTagShareAPartition(t *testing.T) {
	ks := partitioned(t, 64)
	db := ks.View()
	for i := range 100 {
		put(db, fmt.Sprint("{tag}", i), "v", 0)
	}
	db.RestrictTo(layout.New(64).Of([]byte("tag")))
	if db.Len() != 100 {
		t.Errorf("%d keys", db.Len())
	}
}

func TestPartitionsAreReadAsSnapshotsSideBySide(t *testing.T) {
	for _, parts := range []int{4, 16} {
		t.Run(fmt.Sprint(parts), func(t *testing.T) { readSideBySide(t, parts) })
	}
}

func readSideBySide(t *testing.T, parts int) {
	ks := partitioned(t, parts)
	db := ks.View()
	for i := range 1000 {
		put(db, fmt.Sprint("key:", i), "old", 0)
	}
	a, err := ks.SnapshotOf(1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ks.SnapshotOf(1); err != store.ErrBusy {
		t.Errorf("the same twice: %v", err)
	}
	if _, err := ks.Snapshot(); err != store.ErrBusy {
		t.Errorf("the whole beside a part: %v", err)
	}
	b, err := ks.SnapshotOf(2)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	n := ks.PartitionKeys(1)
	ks.Clear(1)
	put(db, "key:1", "new", 0)
	seen := 0
	for r, err := a.Next(); r != nil; r, err = a.Next() {
		if err != nil || string(r.Payload()) != "old" {
			t.Fatal(err, string(r.Payload()))
		}
		seen++
	}
	if seen != n {
		t.Errorf("%d keys read, %d were there", seen, n)
	}
	a.Close()
	if a, err = ks.SnapshotOf(1); err != nil {
		t.Error(err)
	} else {
		a.Close()
	}
}

func TestVictimsOfAPartitionAreNamed(t *testing.T) {
	for _, parts := range []int{1, 4, 16} {
		t.Run(fmt.Sprint(parts), func(t *testing.T) { nameVictims(t, parts) })
	}
}

func nameVictims(t *testing.T, parts int) {
	ks := partitioned(t, parts)
	db := ks.View()
	for i := range 1000 {
		key := fmt.Append(nil, "{x}", i)
		db.Begin(int64(1+i/64), false) // several partitions order their keys by time
		db.LockKey(key)
		db.SetString(key, []byte("v"), 0)
		db.Unlock()
	}
	p := layout.New(parts).Of([]byte("x"))
	for other := range parts {
		if got := ks.Coldness(other, ""); (got > 0) != (other == p) {
			t.Fatalf("partition %d has coldness %d, and all keys are in %d", other, got, p)
		}
	}
	db.RestrictTo(p)
	db.Begin(1, true)
	db.LockAll()
	var gone []string
	freed := db.EvictIn(p, "", 300, 100, func(_ int, key []byte) { gone = append(gone, string(key)) })
	db.Unlock()
	for i, key := range gone {
		var n int
		if _, err := fmt.Sscanf(key, "{x}%d", &n); err != nil || n >= len(gone)+128 { // two units of ticks
			t.Errorf("victim %d is %s", i, key)
		}
	}
	if len(gone) == 0 || freed < 300 || parts == 16 && gone[0] != "{x}0" || ks.PartitionKeys(p) != 1000-len(gone) {
		t.Errorf("%q went, %d bytes", gone, freed)
	}
}
