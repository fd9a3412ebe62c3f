package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/store"
)

// flushDuringSnapshot returns an engine that is full only because a snapshot holds a flushed database.
func flushDuringSnapshot(t *testing.T, policy string) (*Engine, *store.Snapshot) {
	t.Helper()
	ks, err := store.Open(store.Options{Stripes: 1, Databases: 2, MaxMemory: 1 << 20, Policy: policy})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ks.Close() })
	db := ks.View()
	db.Begin(1, false)
	db.LockAll()
	db.At(1).SetString([]byte("live"), []byte("v"), 0)
	for i := range 1000 {
		db.SetString(fmt.Append(nil, i), make([]byte, 1200), 0)
	}
	db.Unlock()
	sn, err := ks.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	db.Flush(true)
	return &Engine{ks: ks}, sn
}

func TestWriteWaitsForSnapshotOfFlushedDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, sn := flushDuringSnapshot(t, "noeviction")
		if got := e.PerformEvictions(1); got != EvictRunning || !e.EvictionPaused() {
			t.Errorf("status %d during the snapshot, want a pause", got)
		}
		time.Sleep(2 * snapshotStall)
		if got := e.PerformEvictions(1); got != EvictFailed {
			t.Errorf("status %d after the snapshot has stalled", got)
		}
		sn.Close()
		if got := e.PerformEvictions(1); got != EvictOK || e.ks.FlushedInSnapshots() != 0 {
			t.Errorf("status %d after the snapshot, which holds %d bytes", got, e.ks.FlushedInSnapshots())
		}
	})
}

func TestVolatilePolicyEvictsFlushedKeysWithoutTTL(t *testing.T) {
	e, sn := flushDuringSnapshot(t, "volatile-lru")
	defer sn.Close()
	if !e.ks.Evict(1) {
		t.Error("nothing was evicted")
	}
}
