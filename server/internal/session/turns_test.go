package session_test

import (
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/internal/throttle"
	"github.com/cachedserver/cached/server/network"
)

func TestFullThrottleLeavesRequestsInTheSocket(t *testing.T) {
	srv := build(t, "--cluster-enabled", "yes", "--partitions", "1", "--replicas", "1", "--cluster-write-timeout", "3600", "--maxclients", "9")
	var limit atomic.Int64
	var filled atomic.Bool
	srv.Throttle.Limit = func() int {
		filled.Store(filled.Load() || srv.Throttle.Full())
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
	if c.Do(script); !filled.Load() {
		t.Error("a script in flight does not count")
	}
	c.Do("PING")
	first := srv.Sessions().All()[0]

	limit.Store(0)
	srv.Throttle.Hold(new(throttle.Turn), 0)
	requests := [][]string{
		{"INCR n"}, {script}, {"MULTI", "INCR n", "EXEC"}, slices.Repeat([]string{"INCR n"}, 500), {"SET k " + strings.Repeat("v", 10_000)},
	}
	var clients []*client
	for i, commands := range requests {
		clients = append(clients, dial(t, srv))
		clients[i].Send(commands...)
	}
	leavers := []*client{dial(t, srv), dial(t, srv)} // maxclients leaves room to defer one
	for _, leaver := range leavers {
		leaver.Send("INCR n")
	}
	servertest.Eventually(t, "the writers wait", func() bool {
		waiting := slices.DeleteFunc(srv.Sessions().All(), func(s *session.Session) bool { return s.Wait() != session.ForOverload })
		return len(waiting) == len(requests)+len(leavers)
	})
	time.Sleep(session.DeferAfterMs*time.Millisecond + 50*time.Millisecond)
	for _, leaver := range leavers {
		if err := leaver.Conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
	}
	servertest.Eventually(t, "one client that has hung up is dropped", func() bool { return len(srv.Sessions().All()) == len(requests)+2 })
	for _, s := range srv.Sessions().All() {
		if n := s.Conn().InputSize(); n > network.ThrottledRead && s.Conn().FD() >= 0 {
			t.Errorf("the node has read %d bytes from a waiting client", n)
		}
	}
	if pong, n := c.Do("PING"), c.Do("GET n"); string(pong.Str) != "PONG" || string(n.Str) != "1" {
		t.Errorf("PING and GET return %q and %q while writers wait", pong.Str, n.Str)
	}

	refused := make(chan bool)
	refuse := func(at int64) {
		first.Conn().Post(func(*network.Conn) {
			first.Refuse(0, nil, at)
			refused <- first.FollowsRefusal()
		})
	}
	if refuse(srv.Clock.Millis() - 2*session.RefusalLifetime); <-refused {
		t.Error("an expired refusal exempts a session from the throttle")
	}
	if refuse(srv.Clock.Millis() + time.Hour.Milliseconds()); !<-refused || string(c.Do("SET other v").Str) != "OK" {
		t.Error("a command that follows a refusal did not run")
	}

	limit.Store(1)
	for i, commands := range requests {
		for range commands {
			clients[i].Reply()
		}
	}
	servertest.Eventually(t, "the deferred client is served", func() bool { return len(srv.Sessions().All()) == len(requests)+1 })
	if n := c.Do("GET n"); string(n.Str) != "505" {
		t.Errorf("the counter is %q, want 505", n.Str)
	}
}
