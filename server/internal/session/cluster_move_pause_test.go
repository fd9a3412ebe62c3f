package session_test

import (
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
)

// slowSettle makes a node take 10 s to apply the outcome of the next move. The executor reads the settings at the
// start of each entry.
func slowSettle(srv *Server) {
	time.Sleep(time.Second)
	shards := srv.Cluster.Shards
	settings := shards.Settings
	shards.Settings = func() *command.Settings {
		if !shards.Settled(0) && strings.Contains(string(debug.Stack()), "(*Replica).apply(") {
			time.Sleep(10 * time.Second)
		}
		return settings()
	}
}

// TestRequestsWaitForASlowMove has no followers, because they would wait for a mutex, which stops virtual time.
func TestRequestsWaitForASlowMove(t *testing.T) {
	withGrowingCluster(t, func(t *testing.T, g *faultyCluster, addSpare func()) {
		g.dial(0).expect("CONFIG SET auto-split no; MSET job:1 a page:1 b", "OK; OK")
		addSpare()
		g.await("a cluster that can move keys", func() bool { return g.servers[0].Node().CheckSplit(t.Context(), layout.Durable) == nil })
		slowSettle(g.servers[0])
		g.dial(0).send("NODE COLOCATE job:")
		time.Sleep(time.Second)
		began, checks := time.Now(), []func(){}
		for node := range g.servers {
			for request, want := range map[string]string{
				"GET page:1": "b", "SET page:2 c": "OK", "WATCH page:1": "OK", "MULTI; GET job:1; EXEC": "OK; QUEUED; a", "KEYS job*": "job:1",
			} {
				c := g.dial(node)
				c.send(request)
				checks = append(checks, func() { c.expectReplies(want) })
			}
		}
		for _, check := range checks {
			check()
		}
		if waited := time.Since(began); waited < 8*time.Second {
			t.Fatalf("the requests waited only %v, so the move was not slow", waited)
		}

		// An outage after the move is reported as quickly as any other.
		g.network.Pause(g.servers[0].Node().ID())
		defer g.network.Resume(g.servers[0].Node().ID())
		began = time.Now()
		if g.dial(1).expect("GET page:1", "LOADING"); time.Since(began) > 3*time.Second {
			t.Errorf("GET failed after %v", time.Since(began))
		}
	})
}
