package session_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
)

// waitEvent happens while a request waits.
type waitEvent string

const (
	onHalfClose waitEvent = "half-close"
	onClose     waitEvent = "close"
	onKill      waitEvent = "kill"
	onShutdown  waitEvent = "shutdown"
	onSplit     waitEvent = "split"
)

func TestEveryWaitReasonHasANameAndACase(t *testing.T) {
	names := map[string]bool{"": true}
	for reason := session.NotWaiting + 1; reason < session.WaitReasons; reason++ {
		name := reason.Name()
		if names[name] || waitCases[reason].hold == nil {
			t.Errorf("reason %d (%q) needs a unique name and an entry in waitCases", reason, name)
		}
		names[name] = true
	}
}

func TestEveryWaitWithEveryEvent(t *testing.T) {
	suite.Long(t)
	var cases sync.WaitGroup
	defer cases.Wait()
	running := make(chan struct{}, 8) // more than t.Parallel may allow, because a new cluster mostly sleeps
	for reason := session.NotWaiting + 1; reason < session.WaitReasons; reason++ {
		for _, event := range []waitEvent{onHalfClose, onClose, onKill, onShutdown, onSplit} {
			running <- struct{}{}
			cases.Go(func() {
				defer func() { <-running }()
				t.Run(reason.Name()+"/"+string(event), func(t *testing.T) { newWaitFixture(t, reason, event).run() })
			})
		}
	}
}

// waitFixture is a node with one client that waits. The client's pipeline ends with a write.
type waitFixture struct {
	waitCase
	t           *testing.T
	reason      session.WaitReason
	event       waitEvent
	srv         *Server
	user, admin *client
	session     *session.Session // of user

	held     atomic.Bool   // true from just before the request until release
	released chan struct{} // closed by release
	release  func()
}

func newWaitFixture(t *testing.T, reason session.WaitReason, event waitEvent) *waitFixture {
	f := &waitFixture{waitCase: waitCases[reason], t: t, reason: reason, event: event, released: make(chan struct{})}
	args := []string{"--dir", t.TempDir(), "--maxmemory", "1gb"}
	if f.clustered = f.clustered || event == onSplit && !f.standalone; f.clustered {
		args = append(args, "--cluster-enabled", "yes", "--partitions", "auto", "--replicas", "1", "--cluster-write-timeout", "3600")
	}
	if f.srv = build(t, args...); f.prepare != nil {
		f.prepare(f)
	}
	f.must(f.srv.Listen())
	if f.admin = dial(t, f.srv); reason != session.ForJoining {
		f.must(f.srv.OpenCluster())
		f.admin.Expect("SET other 1", "OK")
	}
	f.connect(f.srv.Addr())
	return f
}

func (f *waitFixture) must(err error) {
	if f.t.Helper(); err != nil {
		f.t.Fatal(err)
	}
}

func (f *waitFixture) connect(addr string) {
	conn, err := net.Dial("tcp", addr)
	f.must(err)
	f.user = newClient(f.t, conn)
	f.session = f.sessionOf(f.user)
}

func (f *waitFixture) sessionOf(c *client) *session.Session {
	id := c.Do("HELLO").Elems[7].Int // CLIENT ID would wait until the node has joined
	return connByID(f.srv, uint64(id)).Session.(*session.Session)
}

// replaceEcho gives ECHO another handler.
func (f *waitFixture) replaceEcho(run func(*session.Session, *engine.Call)) {
	f.srv.Sessions().ReplaceHandler(f.command("ECHO"), run)
}

func (f *waitFixture) command(name string) *command.Command { return f.srv.Table.Lookup([]byte(name)) }

func (f *waitFixture) lock(key string) (unlock func()) {
	db := f.srv.Keyspace.View()
	db.LockKey([]byte(key))
	return db.Unlock
}

func (f *waitFixture) closed() bool { return f.session.Closed() }

func (f *waitFixture) run() {
	t, name := f.t, f.reason.Name()
	f.held.Store(true)
	request, release := f.hold(f)
	f.release = sync.OnceFunc(func() {
		defer close(f.released)
		if f.held.Store(false); release != nil {
			release()
		}
	})
	defer f.release()
	before := f.srv.Sessions().Waits()[name]
	f.user.Send(append(request, "INCRBY n 42")...)
	servertest.Eventually(t, "the request waits", func() bool {
		return f.srv.Sessions().Waits()[name].Total > before.Total && (f.expires || f.session.Wait().Name() == name)
	})

	runs := f.event != onKill && !slices.Contains(f.droppedBy, f.event)
	finish := f.cause()
	if !runs {
		servertest.Eventually(t, "the session ends during its wait", f.closed)
		f.checkQueues()
	}
	f.release()
	answered := f.event != onClose && f.readsWriteReply()
	finish()
	f.user.Conn.Close()
	servertest.Eventually(t, "the session ends", f.closed)
	if expiredFirst := f.expires && !runs && f.session.LastWait() != f.reason; !expiredFirst {
		f.checkEffect(runs, answered)
	}
	f.checkLeaks()
	if after := f.srv.Sessions().Waits()[name]; after.Seconds <= before.Seconds {
		t.Errorf("the wait was not measured: %+v", after)
	}
}

// cause starts the event, and returns when the node has noticed it. finish waits for its end.
func (f *waitFixture) cause() (finish func()) {
	switch f.event {
	case onHalfClose:
		f.must(f.user.Conn.(*net.TCPConn).CloseWrite())
		f.awaitHangUp()
	case onClose:
		f.must(f.user.Conn.Close())
		f.awaitHangUp()
	case onKill:
		if f.reason == session.ForJoining { // CLIENT KILL itself would wait
			f.session.Conn().Kill(network.ErrKilled)
		} else {
			f.admin.Expect(fmt.Sprint("CLIENT KILL ID ", f.session.Conn().ID()), "(integer) 1")
		}
	case onShutdown:
		idle, done := f.sessionOf(f.admin), make(chan error, 1)
		go func() { done <- f.closeNode() }()
		servertest.Eventually(f.t, "idle clients are closed", idle.Closed)
		return func() {
			f.user.Conn.Close()
			f.must(<-done)
		}
	case onSplit:
		return f.split()
	}
	return func() {}
}

func (f *waitFixture) closeNode() error {
	ctx, cancel := context.WithTimeout(context.Background(), servertest.SureToCome)
	defer cancel()
	return f.srv.Close(ctx)
}

func (f *waitFixture) awaitHangUp() {
	var noticed atomic.Bool
	servertest.Eventually(f.t, "the node notices the hang-up", func() bool {
		f.session.Conn().Post(func(*network.Conn) { noticed.Store(f.session.HungUp()) })
		return noticed.Load() || f.closed()
	})
}

func (f *waitFixture) split() (finish func()) {
	if f.standalone {
		f.t.Skip("this wait does not occur in a cluster")
	}
	if f.reason == session.ForJoining { // only a member can split
		f.release()
	}
	var splitting sync.WaitGroup
	node := f.srv.Node()
	done := func() bool { return f.srv.Keyspace.Layout().Durable().Count() > 1 }
	splitting.Go(func() {
		servertest.Eventually(f.t, "the cluster splits", func() bool { return done() || node.Split(context.Background(), layout.Durable) == nil })
	})
	if f.delaysSplit {
		servertest.Eventually(f.t, "the split begins", func() bool { return f.srv.SplitPause.Closed() || done() })
	} else {
		splitting.Wait()
	}
	return splitting.Wait
}

// readsWriteReply reads until the reply of the final write or the end of the connection.
func (f *waitFixture) readsWriteReply() bool {
	f.must(f.user.Conn.SetReadDeadline(time.Now().Add(servertest.SureToCome)))
	for {
		r, err := f.user.Dec.Read()
		if err != nil || r.Int == 42 {
			return err == nil
		}
	}
}

func (f *waitFixture) checkEffect(runs, answered bool) {
	if f.event != onClose && answered != runs {
		f.t.Errorf("the write was answered: %v, want %v", answered, runs)
	}
	if want := ""; f.event != onShutdown {
		if runs {
			want = "42"
		}
		if got := f.admin.Do("GET n"); string(got.Str) != want {
			f.t.Errorf("the key is %q, want %q", got.Str, want)
		}
	}
}

func (f *waitFixture) checkQueues() {
	srv := f.srv
	servertest.Eventually(f.t, "no ticket is queued", func() bool {
		behindScripts := srv.Scripts.SampleLoad().Waiting - srv.Scripts.Reservations()
		return srv.Sessions().BlockedClients()+srv.Joining.Len()+srv.SplitPause.Len()+srv.Throttle.Stats().Waiting+behindScripts == 0 &&
			!f.session.AwaitsMemory() && !f.session.AwaitsReplyTurn()
	})
}

// checkLeaks closes the node. The cleanup of build checks the reservations.
func (f *waitFixture) checkLeaks() {
	f.checkQueues()
	f.admin.Conn.Close()
	f.must(f.closeNode())
	for name, r := range f.srv.Sessions().Waits() {
		if r.Waiting != 0 {
			f.t.Errorf("%d waits for %s have not ended", r.Waiting, name)
		}
	}
	if n, full := f.srv.Keyspace.ChargedTo(reserve.Clients), f.srv.Keyspace.Reservations().RepliesFull(); n != 0 || full {
		f.t.Errorf("clients still hold %d bytes; a reply lane is full: %v", n, full)
	}
}
