package session_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/network"
)

// outputOf returns the unsent and withheld bytes of a client.
func outputOf(srv *Server, id int64) int { return srv.Network.ByID(uint64(id)).OutputSize() }

func TestRedirectedInvalidationWaitsForTheSocket(t *testing.T) {
	srv := start(t)
	writer, target := dial(t, srv), dial(t, srv)
	redirect := fmt.Sprint("CLIENT TRACKING ON REDIRECT ", target.Do("CLIENT ID").Int)
	target.Do("SUBSCRIBE __redis__:invalidate")
	for _, closes := range []bool{false, true} {
		reader := dial(t, srv)
		id := reader.Do("CLIENT ID").Int
		reader.Expect(redirect, "OK")
		if err := reader.Conn.(*net.TCPConn).SetReadBuffer(256 << 10); err != nil {
			t.Fatal(err)
		}
		writer.Do("SETRANGE k 24000000 x") // more than the sockets hold
		reader.Send("GET k")
		servertest.Eventually(t, "the reply waits", func() bool { return outputOf(srv, id) > 0 })
		writer.Do("DEL k")
		writer.Do("PUBLISH __redis__:invalidate first")
		if got := flatten(target.Reply()); !strings.HasSuffix(got, " first") {
			t.Fatalf("%q overtook the reply", got)
		}
		if closes {
			reader.Conn.Close()
		} else {
			reader.Reply()
		}
		if got := flatten(target.Reply()); !strings.HasSuffix(got, " k") {
			t.Fatalf("got %q, want the invalidation", got)
		}
	}
}

func TestHeldPushesCountTowardsOutputLimits(t *testing.T) {
	for _, limit := range []string{"normal 64kb 0 0", "normal 0 64kb 0"} {
		srv := start(t)
		writer, tracker := dial(t, srv), dial(t, srv)
		writer.Expect("CONFIG SET client-output-buffer-limit '"+limit+"'", "OK")
		tracker.Do("HELLO 3")
		tracker.Expect("CLIENT TRACKING ON BCAST", "OK")
		s := srv.Network.ByID(uint64(tracker.Do("CLIENT ID").Int)).Session.(*session.Session)
		tracker.Send("WAIT 1 0")
		servertest.Eventually(t, "pushes are held", func() bool { return s.HoldsPushes() })
		for range 20 {
			writer.Do("SET " + strings.Repeat("k", 4000) + " v")
		}
		if !tracker.Gone() {
			t.Fatalf("%s: the client is still connected", limit)
		}
		servertest.Eventually(t, "the memory is released", func() bool { return srv.HeldByClients.Load() < 32<<10 })
	}
}

// connByID returns the connection with an ID from CLIENT ID, which in a cluster starts with the node's number.
func connByID(srv *Server, id uint64) *network.Conn { return srv.Network.ByID(id % 1e12) }
