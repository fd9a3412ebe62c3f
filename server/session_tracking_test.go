package server

import (
	"fmt"
	"net"
	"strings"
	"testing"
)

// outputOf returns the unsent and withheld bytes of a client.
func outputOf(srv *Server, id int64) int { return srv.net.ByID(uint64(id)).OutputSize() }

func TestRedirectedInvalidationWaitsForTheSocket(t *testing.T) {
	srv := start(t)
	writer, target := dial(t, srv), dial(t, srv)
	redirect := fmt.Sprint("CLIENT TRACKING ON REDIRECT ", target.do("CLIENT ID").Int)
	target.do("SUBSCRIBE __redis__:invalidate")
	for _, closes := range []bool{false, true} {
		reader := dial(t, srv)
		id := reader.do("CLIENT ID").Int
		reader.expect(redirect, "OK")
		if err := reader.conn.(*net.TCPConn).SetReadBuffer(256 << 10); err != nil {
			t.Fatal(err)
		}
		writer.do("SETRANGE k 24000000 x") // more than the sockets hold
		reader.send("GET k")
		eventually(t, "the reply waits", func() bool { return outputOf(srv, id) > 0 })
		writer.do("DEL k")
		writer.do("PUBLISH __redis__:invalidate first")
		if got := flatten(target.reply()); !strings.HasSuffix(got, " first") {
			t.Fatalf("%q overtook the reply", got)
		}
		if closes {
			reader.conn.Close()
		} else {
			reader.reply()
		}
		if got := flatten(target.reply()); !strings.HasSuffix(got, " k") {
			t.Fatalf("got %q, want the invalidation", got)
		}
	}
}

func TestHeldPushesCountTowardsOutputLimits(t *testing.T) {
	for _, limit := range []string{"normal 64kb 0 0", "normal 0 64kb 0"} {
		srv := start(t)
		writer, tracker := dial(t, srv), dial(t, srv)
		writer.expect("CONFIG SET client-output-buffer-limit '"+limit+"'", "OK")
		tracker.do("HELLO 3")
		tracker.expect("CLIENT TRACKING ON BCAST", "OK")
		s := srv.net.ByID(uint64(tracker.do("CLIENT ID").Int)).Session.(*session)
		tracker.send("WAIT 1 0")
		eventually(t, "pushes are held", func() bool { return s.push.Holds() })
		for range 20 {
			writer.do("SET " + strings.Repeat("k", 4000) + " v")
		}
		if !tracker.gone() {
			t.Fatalf("%s: the client is still connected", limit)
		}
		eventually(t, "the memory is released", func() bool { return srv.clientMemory.held.Load() < 32<<10 })
	}
}
