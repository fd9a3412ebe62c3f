package shard_test

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/store"
)

// TestNoKeyBeforeTheClustersHash: what is put in by another hash than the cluster's is
// not found again. So a node that does not know it yet takes nothing.
func TestNoKeyBeforeTheClustersHash(t *testing.T) {
	f := newFake(t, 1, 0)
	f.nodes[0].alone(t, "SET", "k", "v")
	p := layout.New(parts).Of([]byte("k"))
	var was bytes.Buffer
	sn, err := f.nodes[0].log.Snapshot(p)
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	if _, err := sn.WriteTo(&was); err != nil {
		t.Fatal(err)
	}

	late := &node{fake: &fake{}, id: "late", handlers: map[uint8]func(cluster.NodeID, []byte, func([]byte)){}}
	late.fake.topo.Store(&cluster.Topology{})
	ks, err := store.Open(store.Options{Partitions: parts, Seed: 99})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	late.log = shard.New(shard.Options{Engine: engine.New(ks, func(b engine.HandlerPanic) { panic(b) }), Table: table,
		Settings: func() *command.Settings { return settings }, Entropy: func() uint64 { return 3 }, Logger: slog.New(slog.DiscardHandler)})
	late.log.Join(late)
	defer late.log.Close()

	if err := late.log.Restore(p, bytes.NewReader(was.Bytes())); err == nil {
		t.Error("a snapshot was taken in before the hash was known")
	}
	late.log.Apply(p, 1, 1, nil)
	if late.broken.Load() != 1 {
		t.Error("an entry was taken in before the hash was known")
	}
	late.fake.topo.Store(f.topo.Load())
	if err := late.log.Restore(p, bytes.NewReader(was.Bytes())); err != nil {
		t.Fatal(err)
	}
	db := ks.View()
	db.Begin(1, true)
	db.LockKey([]byte("k"))
	defer db.Unlock()
	if _, ok := db.GetForWrite([]byte("k")); !ok {
		t.Error("a key that was restored is not found")
	}
}
