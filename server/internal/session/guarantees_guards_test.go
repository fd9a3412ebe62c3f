package session_test

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/replicate"
)

// failedGuardsAbort sends each transaction alone, and at the start and the end of a pipeline's batch.
func failedGuardsAbort(g *faultyCluster) {
	const other, otherReplies = "MULTI; SET $ax 1; EXEC", "OK; QUEUED; OK"
	for _, p := range g.dialAll("PING") {
		const invalid, refused = "MULTI; SET $a new; SET $a; EXEC", "OK; QUEUED; ERR; EXECABORT"
		p.expect(invalid, refused)
		p.expect(invalid+";"+other+";"+invalid, refused+"; "+otherReplies+"; "+refused)
	}
	alone, batched, cleared := g.dial(1), g.dial(1), g.dial(1)
	g.isolate(1)
	conns := []*pipedClient{alone, batched, cleared}
	for _, p := range conns {
		p.send("WATCH $a")
	}
	for _, p := range conns {
		if got := p.replies(); got != "LOADING" {
			g.t.Errorf("WATCH on an isolated node replied %q", got)
		}
	}
	g.network.HealAll()
	alone.await("SET $a changed", "OK")
	alone.expect("MULTI; SET $a new; EXEC", "OK; QUEUED; -")
	batched.expect("MULTI; SET $a new; EXEC;"+other, "OK; QUEUED; -; "+otherReplies)
	cleared.expect("UNWATCH;"+other+"; GET $a", "OK; "+otherReplies+"; changed")
}

func TestRejectedWatchAbortsOneTransaction(t *testing.T) {
	c := dial(t, start(t))
	c.Expect("ACL SETUSER app on nopass ~k +@all", "OK", "AUTH app any", "OK")
	if got := c.Text("WATCH k forbidden"); !strings.HasPrefix(got, "NOPERM") {
		t.Fatalf("WATCH replied %q", got)
	}
	for _, want := range []string{"-", "1"} {
		c.Expect("MULTI", "OK", "INCR k", "QUEUED")
		if got := flatten(c.Do("EXEC")); got != want {
			t.Errorf("EXEC replied %q, want %q", got, want)
		}
	}
}

func TestFullSyncBreaksWatch(t *testing.T) {
	t.Parallel()
	master, replica := start(t), start(t)
	dial(t, master).Expect("SET k changed", "OK")
	c := dial(t, replica)
	c.Expect("SET k old", "OK", "WATCH k", "OK", "REPLICAOF "+strings.Replace(master.Addrs()[0], ":", " ", 1), "OK")
	servertest.Eventually(t, "the replica has synced", func() bool { return replica.Master.State() == replicate.Connected })
	c.Expect("REPLICAOF NO ONE", "OK", "MULTI", "OK", "SET k new", "QUEUED", "EXEC", "(nil)", "GET k", "changed")
}

func TestExecThatAWorkerRefusesEndsTheTransaction(t *testing.T) {
	srv := start(t, "--maxmemory", "256mb", "--maxmemory-policy", "volatile-random")
	c := dial(t, srv)
	c.Do("SETRANGE ballast 40000000 x")
	s := srv.Sessions().Detached()
	s.Batch().Multi()
	c.Expect("CONFIG SET maxmemory 32mb", "OK")
	var out protocol.Writer
	s.PerformAfterEviction("EXEC", &out)
	if reply := string(out.Drain()); !strings.HasPrefix(reply, "-EXECABORT") || s.Batch().InMulti() {
		t.Errorf("EXEC replied %q; still in MULTI: %v", reply, s.Batch().InMulti())
	}
}
