package store_test

import (
	"errors"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/store"
)

func TestSnapshotIsRefusedWhileAMovedKeyIsInTwoPartitions(t *testing.T) {
	ks, key := partitioned(t, 16), "3560" // in slot 0
	rules, err := layout.ParseRules(key)
	if err != nil {
		t.Fatal(err)
	}
	source, last := ks.View(), ks.View()
	source.RestrictTo(0)
	last.RestrictTo(15)
	last.SetRules(rules)
	put(source, key, "v", 0)
	put(last, key, "v", 0)
	if _, err := ks.Snapshot(); !errors.Is(err, store.ErrBusy) {
		t.Fatalf("got %v, want ErrBusy", err)
	}
	ks.Clear(0)
	sn, err := ks.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	sn.Close()
}
