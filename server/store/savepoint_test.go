package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/value"
)

// reading is a snapshot of which a part has been read.
type reading struct {
	sn        *Snapshot
	got, want map[string]string
}

// some reads up to n keys; false at the end.
func (r *reading) some(t *testing.T, n int) bool {
	t.Helper()
	for range n {
		record, err := r.sn.Next()
		if err != nil {
			t.Fatal(err)
		}
		if record == nil {
			return false
		}
		key, text := describe(record)
		if _, twice := r.got[key]; twice {
			t.Fatalf("%s comes twice", key)
		}
		r.got[key] = text
	}
	return true
}

// rollBack compares the result of a rollback with the state at the savepoint. After a flush or swap, it compares
// the records that would be reloaded.
func (r *reading) rollBack(t *testing.T, ks *Keyspace) {
	t.Helper()
	if r.sn.RollBack() {
		r.got = present(ks)
	} else {
		r.some(t, math.MaxInt)
	}
	r.sn.Close()
	compare(t, r.got, r.want)
}

// expectNoLeak deletes all keys one by one, and checks that only the indexes still have memory.
func expectNoLeak(t *testing.T, ks *Keyspace) {
	t.Helper()
	for i := range ks.stripes {
		s := &ks.stripes[i]
		var handles []uint32
		s.eachEntry(func(handle uint32) { handles = append(handles, handle) })
		for _, handle := range handles {
			e := entry(s.heap.Bytes(handle))
			s.drop(s.ids[e.index()], handle, ks.hash.sum(s.key(e)), false)
		}
		for s.freeDeleted() {
		}
		for _, ix := range s.ids {
			if ix != nil {
				for _, sg := range ix.segs {
					s.heap.Free(sg.handle)
				}
			}
		}
		if s.heap.Live() != 0 || s.large != 0 {
			t.Errorf("stripe %d has leaked %d bytes of blocks and %d bytes of runs", i, s.heap.Live(), s.large)
		}
	}
}

// TestSavepointsBesideASnapshot: savepoints begin, are rolled back and are given up while a snapshot is read.
// Each has the state at its own mark, whichever ends first.
func TestSavepointsBesideASnapshot(t *testing.T) {
	suite.Extended(t)
	seed := suite.Seed(t)
	for round := range uint64(suite.Rounds(2, 12)) {
		ks, err := Open(Options{Partitions: 1, Seed: seed, Databases: 2, Policy: "allkeys-lru"})
		if err != nil {
			t.Fatal(err)
		}
		v := &vandal{ks, ks.View(), rand.New(rand.NewPCG(seed, round))}
		for range 600 {
			v.act()
		}
		sn, err := ks.SnapshotOf(0)
		if err != nil {
			t.Fatal(err)
		}
		snapshot := reading{sn, map[string]string{}, present(ks)}
		for more := true; more; {
			savepoint := reading{ks.Savepoint(0), map[string]string{}, present(ks)}
			for range v.rng.IntN(100) {
				if v.act(); more && v.rng.IntN(4) == 0 {
					more = snapshot.some(t, 1)
				}
				if v.rng.IntN(8) == 0 {
					savepoint.sn.Compact()
				}
			}
			if !more {
				sn.Close()
			}
			for ks.Maintain(100) { // what was freed too early is given out again
			}
			if v.rng.IntN(2) == 0 {
				savepoint.rollBack(t, ks)
			}
			savepoint.sn.Close()
		}
		compare(t, snapshot.got, snapshot.want)
		settled(t, ks)
		expectNoLeak(t, ks)
		if err := ks.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestChunksOfADeletedCollectionAreFreedByTheLastWhoReadsThem, be that the snapshot or the savepoint.
func TestChunksOfADeletedCollectionAreFreedByTheLastWhoReadsThem(t *testing.T) {
	for first := range 2 {
		ks, err := Open(Options{Partitions: 16, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		key := []byte("list")
		p, db := layout.New(16).Of(key), ks.View()
		db.Begin(1, false)
		it := db.Create(key, List, ListPack, 0)
		value.InitPacked(it)
		list := value.OpenList(it, &value.Limits{Entries: 100, Bytes: 1000, Node: 500})
		for range 2000 {
			list.Push(true, bytes.Repeat([]byte("e"), 100))
		}
		want, h := present(ks), ks.of(p)[0].heap
		full := h.Live()
		sn, err := ks.SnapshotOf(p)
		if err != nil {
			t.Fatal(err)
		}
		both := []*Snapshot{sn, ks.Savepoint(p)}
		db.Delete(key)
		both[first].Close()
		for ks.Maintain(100) {
		}
		last := reading{both[1-first], map[string]string{}, want}
		last.some(t, 2)
		compare(t, last.got, want)
		last.sn.Close()
		settled(t, ks)
		if h.Live() > full/10 {
			t.Errorf("%d of %d bytes were not freed", h.Live(), full)
		}
		if err := ks.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestNoSnapshotBeginsBesideASavepoint(t *testing.T) {
	ks, err := Open(Options{Partitions: 16, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	savepoint := ks.Savepoint(3)
	if _, err := ks.SnapshotOf(3); !errors.Is(err, ErrBusy) {
		t.Errorf("a snapshot of what may be taken back: %v", err)
	}
	savepoint.Close()
	sn, err := ks.SnapshotOf(3)
	if err != nil {
		t.Fatal(err)
	}
	sn.Close()
}

// TestATagThatIsInvalidatedAfterTheMarkKillsNothingInTheSnapshot: the invalidation may be rolled back, and
// replicas that compare their states read them at different speeds.
func TestATagThatIsInvalidatedAfterTheMarkKillsNothingInTheSnapshot(t *testing.T) {
	ks, err := Open(Options{Partitions: 1, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	db, ledger := ks.View(), ks.ledger(0)
	db.Begin(1, false)
	for tag, key := range []string{"before", "after"} {
		lease := value.Lease{Form: value.Filled, Born: ledger.Next(), Tags: binary.LittleEndian.AppendUint32(nil, uint32(tag))}
		db.PutLeased([]byte(key), &lease, []byte("v"))
	}
	ledger.Invalidate(0, ledger.Next())
	want := ks.LedgerState(0)
	sn, err := ks.SnapshotOf(0)
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	for range 2 {
		ledger.Invalidate(0, ledger.Next())
		ledger.Invalidate(1, ledger.Next())
	}
	sn.EachLedger(func(state []byte) {
		if !bytes.Equal(state, want) {
			t.Errorf("the ledger at the mark is %x, want %x", state, want)
		}
	})
	for range 2 {
		r, err := sn.Next()
		if err != nil {
			t.Fatal(err)
		}
		if _, dead := r.Leased(); dead != (string(r.Key) == "before") {
			t.Errorf("%s: dead is %v", r.Key, dead)
		}
	}
}
