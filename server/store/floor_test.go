package store

import (
	"strconv"
	"testing"

	"github.com/cachedserver/cached/server/value"
)

func TestCollectionDeletedDuringASnapshotIsNotLive(t *testing.T) {
	for members, large := range map[int]bool{10_000: false, 200_000: true} {
		c := newCollections(t, Options{Stripes: 1, MaxMemory: 32 << 20, Policy: "allkeys-lru"})
		for i := range members {
			s := value.OpenSet(c.open("set", Set), &wide)
			s.Add(strconv.AppendInt([]byte("member:"), int64(i), 10))
		}
		before := c.ks.Memory()
		sn, err := c.ks.Snapshot()
		if err != nil {
			t.Fatal(err)
		}

		c.db.Delete([]byte("set"))
		if freed := before.Live - c.ks.Memory().Live; freed < before.Dataset*9/10 {
			t.Errorf("%d members: deleting %d bytes has lowered the live data by %d", members, before.Dataset, freed)
		}
		bulk, small := sn.Deleted()
		if bulk+small < before.Dataset*9/10 || (bulk > 0) != large || c.ks.SnapshotCopies() < bulk+small {
			t.Errorf("%d members: %d and %d bytes are deleted, and %d are held", members, bulk, small, c.ks.SnapshotCopies())
		}

		sn.Close()
		if held := c.ks.SnapshotCopies(); held != 0 {
			t.Errorf("%d members: %d bytes are held after the snapshot", members, held)
		}
	}
}
