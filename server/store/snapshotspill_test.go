package store

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/server/reserve"
)

const spilledDocuments = 5000

// deleteDuringBackup returns a backup's snapshot of compressed values that have all been deleted, and what it must contain.
func deleteDuringBackup(t *testing.T) (sn *Snapshot, want map[string]string) {
	dir := t.TempDir()
	c := newCompressing(t, Options{Partitions: 1, TempDir: func() string { return dir }})
	c.write(1, spilledDocuments)
	if c.settle(3); !c.read(1, 0) {
		t.Fatal("the values are not compressed")
	}
	want = present(c.ks)

	sn, err := c.ks.NewSnapshotSet().Add(0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sn.Close)
	for id := range spilledDocuments {
		c.db.Delete(documentKey(id))
	}
	return sn, want
}

func readRest(t *testing.T, sn *Snapshot) map[string]string {
	got := map[string]string{}
	for {
		r, err := sn.Next()
		if err != nil {
			t.Fatal(err)
		}
		if r == nil {
			return got
		}
		key, text := describe(r)
		got[key] = text
	}
}

func TestEachCopyReturnsUncompressedValues(t *testing.T) {
	sn, want := deleteDuringBackup(t)
	got := map[string]string{}
	err := sn.EachCopy(func(r *Record) error {
		key, text := describe(r)
		got[key] = text
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	compare(t, got, want)
}

func TestSnapshotSpillsItsCopiesForProtectedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sn, want := deleteDuringBackup(t)
		before := sn.Copies()
		sn.ks.YieldToProtectedWrites()
		synctest.Wait()
		if before < spillStep || sn.Copies() != 0 {
			t.Errorf("%d of %d bytes are still in memory", sn.Copies(), before)
		}

		compare(t, readRest(t, sn), want)
		sn.Close()
		if charged, spilled := sn.ks.ChargedTo(reserve.Snapshots), sn.ks.snapshots.spills.bytes.Load(); charged != 0 || spilled != 0 {
			t.Errorf("%d bytes are still charged, and %d still count as spilled", charged, spilled)
		}
	})
}

func TestSnapshotThatCannotSpillIsAbortedUnlessItIsEssential(t *testing.T) {
	for _, essential := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			missing := filepath.Join(t.TempDir(), "missing")
			ks, db, _ := opened(t, Options{Partitions: 1, TempDir: func() string { return missing }})
			for id := range 2 * drainAt / 4000 {
				db.SetString(documentKey(id), make([]byte, 4000), 0)
			}
			want := present(ks)

			sn, err := ks.SnapshotOf(0)
			if err != nil {
				t.Fatal(err)
			}
			defer sn.Close()
			sn.PaceEviction(defaultStallTimeout, essential)
			for id := range len(want) {
				db.Delete(documentKey(id))
			}

			sn.ks.YieldToProtectedWrites()
			synctest.Wait()
			if essential {
				compare(t, readRest(t, sn), want)
			} else if !errors.Is(sn.Err(), ErrOutrun) || sn.Copies() != 0 {
				t.Errorf("the snapshot has error %v and %d bytes of copies", sn.Err(), sn.Copies())
			}
		})
	}
}

func TestSnapshotOfTheCacheIsAbortedInsteadOfSpilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys = 2 * drainAt / 4000
		dir := t.TempDir()
		ks, db, _ := opened(t, Options{Partitions: 1, TempDir: func() string { return dir }})
		ks.SetCache(1, []int{1})
		db.Select(1)
		for id := range keys {
			db.SetString(documentKey(id), make([]byte, 4000), 0)
		}

		sn, err := ks.SnapshotOf(ks.Layout().Cache().First())
		if err != nil {
			t.Fatal(err)
		}
		defer sn.Close()
		sn.PaceEviction(defaultStallTimeout, true)
		for id := range keys {
			db.Delete(documentKey(id))
		}

		ks.YieldToProtectedWrites()
		synctest.Wait()
		if spilled := ks.snapshots.spills.bytes.Load(); !errors.Is(sn.Err(), ErrOutrun) || spilled != 0 {
			t.Errorf("the snapshot has error %v, and has spilled %d bytes", sn.Err(), spilled)
		}
	})
}
