package server

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/server/engine"
)

// Evicting a key that a backup has not read frees nothing, so eviction must wait for the reader.
func TestBackupPausesEvictionOnAFullNode(t *testing.T) {
	srv := startIsolated(t, "--maxmemory", "16mb", "--rdbcompression", "no")
	c := dial(t, srv)
	for i := range 2000 {
		c.do(fmt.Sprintf("SETRANGE fill%d 10000 x", i))
	}
	before := c.do("DBSIZE").Int
	copier := loneCopier{srv}
	mark, err := copier.begin(0)
	if err != nil {
		t.Fatal(err)
	}
	defer copier.end("", mark.Copy)
	if _, err := copier.read("", mark.Copy); err != nil {
		t.Fatal(err)
	}
	srv.ks.Charge(4 << 20)
	defer srv.ks.Charge(-4 << 20)
	for srv.engine.PerformEvictions(srv.now().UnixMilli()) == engine.EvictRunning && !srv.engine.EvictionPaused() {
	}
	if after := c.do("DBSIZE").Int; after == before || after < before*2/3 {
		t.Errorf("%d of %d keys are left", after, before)
	}
}
