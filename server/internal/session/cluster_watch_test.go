package session_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLeaderTracksAGuardAsLongAsItsOwnerHoldsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startFaultyCluster(t, 3, "1")
		defer g.close()
		defer g.kill()
		g.keys = strings.NewReplacer()
		leader := g.leaderOf("k")
		owner := (leader + 1) % 3
		expectAfter := func(wait time.Duration, want int) {
			t.Helper()
			if time.Sleep(wait); g.servers[leader].Engine.Guards() != want {
				t.Fatalf("the leader tracks %d guards, want %d", g.servers[leader].Engine.Guards(), want)
			}
		}
		p := g.dialPort(g.ports[owner])
		p.expect("WATCH k", "OK")
		expectAfter(70*time.Second, 1)
		p.expect("MULTI; INCR k; EXEC", "OK; QUEUED; 1")
		expectAfter(time.Second, 0)
		p.expect("WATCH k", "OK")
		g.servers[owner].Node().Close()
		expectAfter(70*time.Second, 0)
	})
}
