package verify

import (
	"testing"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

func TestLoadedReadThroughValueWithoutTTLHasTheSameDigest(t *testing.T) {
	const now = 1_800_000_000_000
	var sums []digest
	for _, storedAt := range []int64{now, 0} { // a snapshot is loaded at time 0
		ks, err := store.Open(store.Options{Partitions: 1, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer ks.Close()
		db := ks.View()
		db.Begin(storedAt, false)
		db.PutLeased([]byte("k"), &value.Lease{Form: value.Filled, Born: 1}, []byte("v"))
		sn, err := ks.SnapshotOf(0)
		if err != nil {
			t.Fatal(err)
		}
		defer sn.Close()
		sum, err := computeDigest(sn, now, nil)
		if err != nil {
			t.Fatal(err)
		}
		sums = append(sums, sum)
	}
	if sums[0] != sums[1] {
		t.Errorf("written: %v, loaded: %v", sums[0], sums[1])
	}
}
