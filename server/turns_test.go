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
	srv := build(t, "--cluster-enabled", "yes", "--partitions", "1", "--replicas", "1", "--cluster-write-timeout", "3600", "--maxclients", "9")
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
	first := srv.sessions()[0]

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
	leavers := []*client{dial(t, srv), dial(t, srv)} // maxclients leaves room to defer one
	for _, leaver := range leavers {
		leaver.send("INCR n")
	}
	eventually(t, "the writers wait", func() bool {
		waiting := slices.DeleteFunc(srv.sessions(), func(s *session) bool { return s.wait.reason() != forOverload })
		return len(waiting) == len(requests)+len(leavers)
	})
	time.Sleep(deferAfterMs*time.Millisecond + 50*time.Millisecond)
	for _, leaver := range leavers {
		if err := leaver.conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "one client that has hung up is dropped", func() bool { return len(srv.sessions()) == len(requests)+2 })
	for _, s := range srv.sessions() {
		if n := s.conn.InputSize(); n > network.ThrottledRead && s.conn.FD() >= 0 {
			t.Errorf("the node has read %d bytes from a waiting client", n)
		}
	}
	if pong, n := c.do("PING"), c.do("GET n"); string(pong.Str) != "PONG" || string(n.Str) != "1" {
		t.Errorf("PING and GET return %q and %q while writers wait", pong.Str, n.Str)
	}

	refused := make(chan bool)
	refuse := func(at int64) {
		first.conn.Post(func(*network.Conn) {
			first.refused = refusedSlots{0: {at: at}}
			refused <- first.followsRefusal()
		})
	}
	if refuse(srv.clock.Millis() - 2*refusalLifetime); <-refused {
		t.Error("an expired refusal exempts a session from the throttle")
	}
	if refuse(srv.clock.Millis() + time.Hour.Milliseconds()); !<-refused || string(c.do("SET other v").Str) != "OK" {
		t.Error("a command that follows a refusal did not run")
	}

	limit.Store(1)
	for i, commands := range requests {
		for range commands {
			clients[i].reply()
		}
	}
	eventually(t, "the deferred client is served", func() bool { return len(srv.sessions()) == len(requests)+1 })
	if n := c.do("GET n"); string(n.Str) != "505" {
		t.Errorf("the counter is %q, want 505", n.Str)
	}
}
