package store

import (
	"strconv"
	"testing"

	"github.com/cachedserver/cached/server/value"
)

func TestSplitKeyspaceEqualsOneThatStartedWithAllPartitions(t *testing.T) {
	const keys, tag = 2000, 7
	filled := func(unsplit bool) *Keyspace {
		ks, err := Open(Options{Partitions: 16, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { ks.Close() })
		ks.SetUnsplit(unsplit)
		db := ks.View()
		db.Begin(1, false)
		for i := range keys {
			db.PutLeased([]byte(strconv.Itoa(i)), &value.Lease{Form: value.Filled, Born: 1}, make([]byte, 2000))
		}
		return ks
	}
	ks, want := filled(true), filled(false)
	if ks.PartitionKeys(0) != keys || ks.PartitionKeys(5) != 0 || len(ks.Ledgers()) != 1 {
		t.Fatalf("before the split: %d and %d keys, %d ledgers", ks.PartitionKeys(0), ks.PartitionKeys(5), len(ks.Ledgers()))
	}
	ks.ledger(0).Invalidate(tag, 40)
	ks.SetUnsplit(false)
	for p := range 16 {
		if ks.PartitionKeys(p) != want.PartitionKeys(p) || ks.PartitionSize(p) != want.PartitionSize(p) || ks.PartitionSize(p) == 0 {
			t.Errorf("partition %d: %d keys and %d bytes, want %d and %d", p, ks.PartitionKeys(p), ks.PartitionSize(p), want.PartitionKeys(p), want.PartitionSize(p))
		}
		if got := ks.ledger(p).Since(tag); got != 40 {
			t.Errorf("partition %d: the tag was invalidated at %d, want 40", p, got)
		}
		ks.ledger(p).Invalidate(tag, 50) // the next partitions must not see it
	}
}
