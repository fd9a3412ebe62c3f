package server

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/reserve"
)

// Evicting a key that a backup has not read frees nothing, so eviction must wait for the reader.
func TestBackupPausesEvictionOnAFullNode(t *testing.T) {
	srv := startIsolated(t, "--maxmemory", "16mb", "--rdbcompression", "no")
	c := dial(t, srv)
	for i := range 2000 {
		c.Do(fmt.Sprintf("SETRANGE fill%d 10000 x", i))
	}
	before := c.Do("DBSIZE").Int
	copier := srv.backups
	mark, err := copier.Begin(0)
	if err != nil {
		t.Fatal(err)
	}
	defer copier.End("", mark.Copy)
	if _, err := copier.Read("", mark.Copy); err != nil {
		t.Fatal(err)
	}
	srv.ks.Charge(reserve.Clients, 4<<20)
	defer srv.ks.Charge(reserve.Clients, -4<<20)
	for srv.engine.PerformEvictions(srv.Now().UnixMilli()) == engine.EvictRunning && !srv.engine.EvictionPaused() {
	}
	if after := c.Do("DBSIZE").Int; after == before || after < before*2/3 {
		t.Errorf("%d of %d keys are left", after, before)
	}

	// A script now waits for the reader, so the reader must not wait for the script.
	script := dial(t, srv)
	script.Send("EVAL return(1) 0")
	servertest.Eventually(t, "the script waits", func() bool { return srv.scripts.Active() })
	for len(c.Do(fmt.Sprintf(`BACKUP READ "" %d`, mark.Copy)).Str) > 0 {
	}
	if after := c.Do("DBSIZE").Int; after < before/2 {
		t.Errorf("%d of %d keys are left after the backup", after, before)
	}
}
