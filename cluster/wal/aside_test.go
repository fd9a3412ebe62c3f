package wal_test

import (
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/cluster/wal"
)

func TestMoveAsideKeepsEntriesAndSnapshots(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, moved, kept := t.TempDir(), wal.Key{Group: 1, Generation: 1}, wal.Key{Group: 2, Generation: 2}
	w, err := wal.Open(wal.Options{Dir: filepath.Join(dir, "log")})
	check(err)
	defer w.Close()
	for _, k := range []wal.Key{moved, kept} {
		check(w.Store(k).StoreLogs([]*raft.Log{{Index: 5, Term: 1}, {Index: 6, Term: 1, Data: []byte("last")}}))
	}
	sink, err := w.Snapshots(moved).Create(1, 4, 1, raft.Configuration{}, 1, nil)
	check(err)
	check(sink.Close())
	for range 2 { // a retry changes nothing
		check(w.MoveAside(moved, filepath.Join(dir, "aside")))
	}
	if keys := w.Keys(); len(keys) != 1 || keys[0] != kept {
		t.Errorf("the WAL holds %v", keys)
	}
	aside, err := wal.Open(wal.Options{Dir: filepath.Join(dir, "aside")})
	check(err)
	defer aside.Close()
	var entry raft.Log
	check(aside.Store(moved).GetLog(5, &entry))
	check(aside.Store(moved).GetLog(6, &entry))
	if snapshots, err := aside.Snapshots(moved).List(); len(snapshots) != 1 || string(entry.Data) != "last" {
		t.Errorf("snapshots %v (%v), last entry %q", snapshots, err, entry.Data)
	}
}
