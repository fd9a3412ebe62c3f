package session_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
)

// rest returns all bytes up to an orderly close.
func (c *client) rest() string {
	c.T.Helper()
	_ = c.Conn.SetReadDeadline(time.Now().Add(servertest.SureToCome))
	b, err := io.ReadAll(c.Conn)
	if err != nil {
		c.T.Errorf("after %d bytes: %v", len(b), err)
	}
	return string(b)
}

func TestCancelledCallKeepsEarlierRepliesAndRunsNoLaterCommand(t *testing.T) {
	job := strings.Repeat("j", 8<<20) // more than the socket buffers hold
	for name, end := range map[string]func(*Server, *client) error{
		"half-close": func(_ *Server, c *client) error { return c.Conn.(*net.TCPConn).CloseWrite() },
		"shutdown":   func(srv *Server, _ *client) error { return srv.Close(t.Context()) },
	} {
		// The large reply delays BRPOP until after the half-close or the start of the shutdown.
		for _, job := range []string{job[:200<<10], job} {
			srv := start(t, "--save", "")
			producer, worker := dial(t, srv), dial(t, srv)
			producer.Do("LPUSH q " + job)
			worker.Send("RPOP q", "BRPOP q 0")
			servertest.Eventually(t, "the job is popped", func() bool { return producer.Do("LLEN q").Int == 0 })
			worker.Send("PING")
			ended := make(chan error)
			go func() { ended <- end(srv, worker) }()
			time.Sleep(10 * time.Millisecond)
			if got := worker.rest(); !strings.HasSuffix(got, job+"\r\n") {
				t.Errorf("%s: received %d bytes that end in %q, want only the job of %d bytes", name, len(got), got[max(0, len(got)-20):], len(job))
			}
			worker.Conn.Close()
			if err := <-ended; err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestShutdownLetsAWorkerRecordItsLastJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, 1, "--save", "")
		defer v.close()
		other, worker := v.clients[0], newClient(t, v.ports[0].Dial())
		other.Do("LPUSH q first second")
		worker.Do("BRPOP q 0")
		if err := v.servers[0].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		stopped := make(chan struct{})
		go func() { v.stop(); close(stopped) }()
		defer func() { <-stopped }()
		time.Sleep(session.ClaimTime / 2)
		if worker.Send("BRPOP q 0"); worker.rest() != "" {
			t.Error("a blocking pop was served during the shutdown")
		}
		other.Expect("HSET unacked first 1", "(integer) 1", "LLEN q", "(integer) 1")
	})
}

// A timer that has fired cannot be stopped, so its function may run after the node has unmapped its keyspace.
func TestLateAlarmDoesNotUseAClosedKeyspace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, 1, "--save", "")
		v.clients[0].Do("LEASE k FOR 60000")
		newClient(t, v.ports[0].Dial()).Send("LEASE k WAIT 600000")
		synctest.Wait()
		alarms := v.servers[0].Sessions().Alarms()
		v.close()

		if len(alarms) != 1 {
			t.Fatalf("%d clients were blocked, want 1", len(alarms))
		}
		alarms[0]() // an access to the keyspace would crash the process
	})
}
