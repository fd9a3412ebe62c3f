package server

import (
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/internal/throttle"
	"github.com/cachedserver/cached/server/network"
)

func TestFullThrottleLeavesRequestsInTheSocket(t *testing.T) {
	srv := build(t, "--cluster-enabled", "yes", "--partitions", "1", "--replicas", "1", "--cluster-write-timeout", "3600")
	var limit atomic.Int64
	var filled atomic.Bool
	srv.throttle.Limit = func() int {
		filled.Store(filled.Load() || srv.throttle.Full())
		return int(limit.Load())
	}
	limit.Store(1)
	if err := srv.Listen(); err != nil {
		t.Fatal(err)
	}
	if err := srv.OpenCluster(); err != nil {
		t.Fatal(err)
	}
	const script = `EVAL "return redis.call('INCR', KEYS[1])" 1 n`
	c := dial(t, srv)
	if c.do(script); !filled.Load() {
		t.Error("a script in flight does not count")
	}
	c.do("PING")

	limit.Store(0)
	srv.throttle.Hold(new(throttle.Turn), 0)
	requests := [][]string{
		{"INCR n"}, {script}, {"MULTI", "INCR n", "EXEC"}, slices.Repeat([]string{"INCR n"}, 500), {"SET k " + strings.Repeat("v", 10_000)},
	}
	var clients []*client
	for i, commands := range requests {
		clients = append(clients, dial(t, srv))
		clients[i].send(commands...)
	}
	leaver := dial(t, srv)
	leaver.send("INCR n")
	eventually(t, "the writers wait", func() bool {
		waiting := slices.DeleteFunc(srv.sessions(), func(s *session) bool { return !srv.throttle.Waiting(&s.turn.share) })
		return len(waiting) == len(requests)+1
	})
	time.Sleep(abandonAfterMs*time.Millisecond + 50*time.Millisecond)
	if err := leaver.conn.(*net.TCPConn).CloseWrite(); err != nil || !leaver.gone() {
		t.Errorf("a client that has timed out is still queued: %v", err)
	}
	for _, s := range srv.sessions() {
		if n := s.conn.InputSize(); n > network.ThrottledRead && s.conn.FD() >= 0 {
			t.Errorf("the node has read %d bytes from a waiting client", n)
		}
	}
	if pong, n := c.do("PING"), c.do("GET n"); string(pong.Str) != "PONG" || string(n.Str) != "1" {
		t.Errorf("PING and GET return %q and %q while writers wait", pong.Str, n.Str)
	}

	limit.Store(1)
	for i, commands := range requests {
		for range commands {
			clients[i].reply()
		}
	}
	if n := c.do("GET n"); string(n.Str) != "504" {
		t.Errorf("the counter is %q, want 504", n.Str)
	}
}
