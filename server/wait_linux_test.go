package server

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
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
	for reason := notWaiting + 1; reason < waitReasons; reason++ {
		name := waitRules[reason].name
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
	for reason := notWaiting + 1; reason < waitReasons; reason++ {
		for _, event := range []waitEvent{onHalfClose, onClose, onKill, onShutdown, onSplit} {
			running <- struct{}{}
			cases.Go(func() {
				defer func() { <-running }()
				t.Run(waitRules[reason].name+"/"+string(event), func(t *testing.T) { newWaitFixture(t, reason, event).run() })
			})
		}
	}
}

// waitFixture is a node with one client that waits. The client's pipeline ends with a write.
type waitFixture struct {
	waitCase
	t           *testing.T
	reason      waitReason
	event       waitEvent
	srv         *Server
	user, admin *client
	session     *session // of user

	held     atomic.Bool   // true from just before the request until release
	released chan struct{} // closed by release
	release  func()
}

func newWaitFixture(t *testing.T, reason waitReason, event waitEvent) *waitFixture {
	f := &waitFixture{waitCase: waitCases[reason], t: t, reason: reason, event: event, released: make(chan struct{})}
	args := []string{"--dir", t.TempDir(), "--maxmemory", "1gb"}
	if f.clustered = f.clustered || event == onSplit && !f.standalone; f.clustered {
		args = append(args, "--cluster-enabled", "yes", "--partitions", "auto", "--replicas", "1", "--cluster-write-timeout", "3600")
	}
	if f.srv = build(t, args...); f.prepare != nil {
		f.prepare(f)
	}
	f.must(f.srv.Listen())
	if f.admin = dial(t, f.srv); reason != forJoining {
		f.must(f.srv.OpenCluster())
		f.admin.expect("SET other 1", "OK")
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

func (f *waitFixture) sessionOf(c *client) *session {
	return f.srv.net.ByID(uint64(c.do("CLIENT ID").Int)).Session.(*session)
}

// replaceEcho gives ECHO another handler.
func (f *waitFixture) replaceEcho(run func(*session, *engine.Call)) {
	f.srv.locals = slices.Clone(f.srv.locals)
	f.srv.locals[f.command("ECHO").ID()].run = run
}

func (f *waitFixture) command(name string) *command.Command { return f.srv.table.Lookup([]byte(name)) }

func (f *waitFixture) lock(key string) (unlock func()) {
	db := f.srv.ks.View()
	db.LockKey([]byte(key))
	return db.Unlock
}

func (f *waitFixture) closed() bool { return f.session.reply.closed.Load() }

func (f *waitFixture) run() {
	t, name := f.t, waitRules[f.reason].name
	f.held.Store(true)
	request, release := f.hold(f)
	f.release = sync.OnceFunc(func() {
		defer close(f.released)
		if f.held.Store(false); release != nil {
			release()
		}
	})
	defer f.release()
	before := f.srv.waits.read()[name]
	f.user.send(append(request, "INCRBY n 42")...)
	eventually(t, "the request waits", func() bool {
		return f.srv.waits.read()[name].Total > before.Total && (f.expires || f.session.wait.name() == name)
	})

	runs := f.event != onKill && !slices.Contains(f.droppedBy, f.event)
	finish := f.cause()
	if !runs {
		eventually(t, "the session ends during its wait", f.closed)
		f.checkQueues()
	}
	f.release()
	answered := f.event != onClose && f.readsWriteReply()
	finish()
	f.user.conn.Close()
	eventually(t, "the session ends", f.closed)
	if expiredFirst := f.expires && !runs && f.session.wait.ended != f.reason; !expiredFirst {
		f.checkEffect(runs, answered)
	}
	f.checkLeaks()
	if after := f.srv.waits.read()[name]; after.Seconds <= before.Seconds {
		t.Errorf("the wait was not measured: %+v", after)
	}
}

// cause starts the event, and returns when the node has noticed it. finish waits for its end.
func (f *waitFixture) cause() (finish func()) {
	switch f.event {
	case onHalfClose:
		f.must(f.user.conn.(*net.TCPConn).CloseWrite())
		f.awaitHangUp()
	case onClose:
		f.must(f.user.conn.Close())
		f.awaitHangUp()
	case onKill:
		if f.reason == forJoining { // CLIENT KILL itself would wait
			f.session.conn.Kill(network.ErrKilled)
		} else {
			f.admin.expect(fmt.Sprint("CLIENT KILL ID ", f.session.conn.ID()), "(integer) 1")
		}
	case onShutdown:
		idle, done := f.sessionOf(f.admin), make(chan error, 1)
		go func() { done <- f.closeNode() }()
		eventually(f.t, "idle clients are closed", idle.reply.closed.Load)
		return func() {
			f.user.conn.Close()
			f.must(<-done)
		}
	case onSplit:
		return f.split()
	}
	return func() {}
}

func (f *waitFixture) closeNode() error {
	ctx, cancel := context.WithTimeout(context.Background(), sureToCome)
	defer cancel()
	return f.srv.Close(ctx)
}

func (f *waitFixture) awaitHangUp() {
	var noticed atomic.Bool
	eventually(f.t, "the node notices the hang-up", func() bool {
		f.session.conn.Post(func(*network.Conn) { noticed.Store(f.session.wait.hungUp) })
		return noticed.Load() || f.closed()
	})
}

func (f *waitFixture) split() (finish func()) {
	if f.standalone {
		f.t.Skip("this wait does not occur in a cluster")
	}
	if f.reason == forJoining { // only a member can split
		f.release()
	}
	var splitting sync.WaitGroup
	node := f.srv.Node()
	done := func() bool { return f.srv.ks.Layout().Count() > 1 }
	splitting.Go(func() {
		eventually(f.t, "the cluster splits", func() bool { return done() || node.Split(context.Background()) == nil })
	})
	if f.delaysSplit {
		eventually(f.t, "the split begins", func() bool { return f.srv.splitPause.Closed() || done() })
	} else {
		splitting.Wait()
	}
	return splitting.Wait
}

// readsWriteReply reads until the reply of the final write or the end of the connection.
func (f *waitFixture) readsWriteReply() bool {
	f.must(f.user.conn.SetReadDeadline(time.Now().Add(sureToCome)))
	for {
		r, err := f.user.dec.Read()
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
		if got := f.admin.do("GET n"); string(got.Str) != want {
			f.t.Errorf("the key is %q, want %q", got.Str, want)
		}
	}
}

func (f *waitFixture) checkQueues() {
	srv := f.srv
	eventually(f.t, "no ticket is queued", func() bool {
		behindScripts := srv.scripts.SampleLoad().Waiting - srv.scripts.Reservations()
		return srv.blockedClients()+srv.joining.Len()+srv.splitPause.Len()+srv.throttle.Stats().Waiting+behindScripts == 0 &&
			!f.session.caller.Reservation().Waiting() && !f.session.reply.turn.Load().Waiting()
	})
}

// checkLeaks closes the node. The cleanup of build checks the reservations.
func (f *waitFixture) checkLeaks() {
	f.checkQueues()
	f.admin.conn.Close()
	f.must(f.closeNode())
	for name, r := range f.srv.waits.read() {
		if r.Waiting != 0 {
			f.t.Errorf("%d waits for %s have not ended", r.Waiting, name)
		}
	}
	if n, full := f.srv.ks.ChargedTo(reserve.Clients), f.srv.ks.Reservations().RepliesFull(); n != 0 || full {
		f.t.Errorf("clients still hold %d bytes; a reply lane is full: %v", n, full)
	}
}
