package session_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/internal/throttle"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
)

// waitCase makes a request wait for one reason.
type waitCase struct {
	// prepare runs before the node listens. It may be nil.
	prepare func(*waitFixture)
	// hold creates the condition. It returns the commands before the final write, and a function that ends the
	// condition. Both may be nil.
	hold func(*waitFixture) (request []string, release func())
	// droppedBy lists the events besides CLIENT KILL after which the write must not run. Redis drops the input of a
	// client that hangs up only if that client is blocked or paused.
	droppedBy []waitEvent

	clustered, standalone bool // the wait occurs only in this mode
	expires               bool // on a slow machine, the wait may end before the event
	delaysSplit           bool // a split cannot finish until the condition ends
}

var waitCases = [session.WaitReasons]waitCase{
	session.ForJoining: {clustered: true, droppedBy: []waitEvent{onShutdown}, hold: func(f *waitFixture) ([]string, func()) {
		if f.event == onShutdown {
			return nil, nil
		}
		return nil, func() { f.must(f.srv.OpenCluster()) }
	}},
	session.ForLogin: {expires: true, hold: func(f *waitFixture) ([]string, func()) {
		for i := 0; i < 100 && f.srv.Sessions().Waits()["login"].Total < 3; i++ {
			f.user.Do(fmt.Sprint("AUTH nobody guess", i))
		}
		return []string{"AUTH nobody last"}, nil
	}},
	session.ForScript: {hold: func(f *waitFixture) ([]string, func()) {
		all := f.srv.Scripts.Reserve(f.session.ScriptClient(), f.command("EXEC"), nil)
		return nil, func() { f.srv.Scripts.Release(all) }
	}},
	session.ForLayout: {clustered: true, hold: func(f *waitFixture) ([]string, func()) {
		f.srv.SplitPause.Close(time.Hour)
		if f.event == onSplit { // it opens the barrier
			return nil, nil
		}
		return nil, f.srv.SplitPause.Open
	}},
	session.ForOverload: {
		clustered: true,
		prepare: func(f *waitFixture) {
			f.srv.Throttle.Limit = func() int {
				if f.held.Load() {
					return 0
				}
				return session.CostPerCPU
			}
		},
		hold: func(f *waitFixture) ([]string, func()) {
			update := func() { f.srv.Throttle.Hold(new(throttle.Turn), 0) }
			update()
			return nil, update
		},
	},
	session.ForRedirect: {
		clustered: true,
		prepare: func(f *waitFixture) {
			f.srv.Sessions().SetRedirectPause(func(wake func()) {
				go func() {
					<-f.released
					wake()
				}()
			})
		},
		hold: func(f *waitFixture) ([]string, func()) {
			f.user.Conn.Close()
			f.connect(f.srv.AddrCluster())
			f.user.Expect("CLIENT SETINFO LIB-NAME go-redis", "OK")
			f.srv.Outages.CountLoss()
			return []string{"SET n " + strings.Repeat("v", 2*session.OnePiece) + " XX"}, func() { // too long to be redirected
				if f.event == onSplit {
					f.admin.Do("DEL n") // waits for the new leader, which the cluster port would not do
				}
			}
		},
	},
	session.ForLock: {delaysSplit: true, hold: func(f *waitFixture) ([]string, func()) {
		stalled := dial(f.t, f.srv)
		f.sessionOf(stalled).Conn().Post(func(*network.Conn) { <-f.released })
		servertest.Eventually(f.t, "a call stalls", f.srv.Network.Stalled)
		return nil, f.lock("n")
	}},
	session.ForPause: {droppedBy: []waitEvent{onHalfClose, onClose}, hold: func(f *waitFixture) ([]string, func()) {
		f.admin.Expect("CLIENT PAUSE 3600000 WRITE", "OK")
		if f.event == onShutdown { // it ends the pause
			return nil, nil
		}
		return nil, f.srv.Pauses.End
	}},
	session.ForBuffers: {
		prepare: func(f *waitFixture) { f.srv.Sessions().Congest(new(admit.Barrier)) },
		hold: func(f *waitFixture) ([]string, func()) {
			publishers := f.srv.Sessions().PeerCongestion()
			publishers.Close(0)
			return []string{"PUBLISH channel message"}, publishers.Open
		},
	},
	session.ForReply:  {hold: holdReplyTurns},
	session.ForMemory: {expires: true, hold: holdReservations},
	session.ForReplication: {clustered: true, delaysSplit: true, hold: func(f *waitFixture) ([]string, func()) {
		return []string{"SET other 2", "PING"}, f.lock("other") // the entry cannot be applied
	}},
	session.ForWorker: {delaysSplit: true, hold: func(f *waitFixture) ([]string, func()) {
		return []string{"KEYS *"}, f.lock("other")
	}},
	session.ForPeers: {
		prepare: func(f *waitFixture) {
			f.replaceEcho(func(s *session.Session, c *engine.Call) {
				s.PutAside(session.ForPeers, c, func(out *protocol.Writer, _ func() bool) {
					<-f.released
					out.Int(0)
				})
			})
		},
		hold: func(*waitFixture) ([]string, func()) { return []string{"ECHO slowly"}, nil },
	},
	session.ForReplicas: {standalone: true, droppedBy: []waitEvent{onHalfClose, onClose}, hold: func(f *waitFixture) ([]string, func()) {
		if f.expires = f.event == onShutdown; f.expires {
			return []string{"WAIT 1 200"}, nil
		}
		return []string{"WAIT 1 0"}, nil
	}},
	session.ForBlocked: {droppedBy: []waitEvent{onHalfClose, onClose, onShutdown}, hold: func(f *waitFixture) ([]string, func()) {
		return []string{"BLPOP queue 0"}, func() {
			if f.event == onSplit {
				f.admin.Do("RPUSH queue job")
			} else if f.event != onShutdown {
				f.admin.Expect("RPUSH queue job", "(integer) 1", "LLEN queue", "(integer) 1")
			}
		}
	}},
}

// holdReplyTurns queues enough turns to keep the lane of large replies full for minutes.
func holdReplyTurns(f *waitFixture) (request []string, release func()) {
	for range 6 {
		f.admin.Do("RPUSH large" + strings.Repeat(" "+strings.Repeat("v", 10_000), 100))
	}
	f.user.Expect("WATCH large", "OK", "MULTI", "OK", "DEL large", "QUEUED", "LRANGE large 0 -1", "QUEUED") // only the guess is large
	turns := make([]*reserve.ReplyTurn, 100)
	for i := range turns {
		turns[i] = f.srv.Keyspace.Reservations().NewReplyTurn(f.srv.Keyspace.MaxMemory())
		turns[i].Request(func(bool) {})
	}
	return []string{"EXEC"}, func() {
		for _, t := range turns {
			t.Release()
		}
	}
}

// holdReservations queues other requests in the lane that the client's request needs.
func holdReservations(f *waitFixture) (request []string, release func()) {
	const size = 8 << 10
	set := "SET other " + strings.Repeat("v", size)
	for f.user.Expect("MULTI", "OK"); f.session.QueuedInput() < session.QueueStep-2*size && !f.t.Failed(); {
		f.user.Expect(set, "QUEUED")
	}
	others := make([]reserve.Reservation, 1000)
	for i := range others {
		need := reserve.Need{Peak: reserve.Window.Of(f.srv.Keyspace.MaxMemory()), Deadline: time.Now().Add(time.Hour)}
		others[i].Init(f.srv.Keyspace.Reservations()).Request(need, func() {})
	}
	return []string{set, set, "EXEC"}, func() {
		for i := range others {
			others[i].Release()
		}
	}
}
