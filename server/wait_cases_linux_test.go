package server

import (
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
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

var waitCases = [waitReasons]waitCase{
	forJoining: {clustered: true, droppedBy: []waitEvent{onShutdown}, hold: func(f *waitFixture) ([]string, func()) {
		if f.event == onShutdown {
			return nil, nil
		}
		return nil, func() { f.must(f.srv.OpenCluster()) }
	}},
	forLogin: {expires: true, hold: func(f *waitFixture) ([]string, func()) {
		for i := 0; i < 100 && f.srv.waits.read()["login"].Total < 3; i++ {
			f.user.do(fmt.Sprint("AUTH nobody guess", i))
		}
		return []string{"AUTH nobody last"}, nil
	}},
	forScript: {hold: func(f *waitFixture) ([]string, func()) {
		all := f.srv.scripts.Reserve(scriptClient{f.session}, f.command("EXEC"), nil)
		return nil, func() { f.srv.scripts.Release(all) }
	}},
	forLayout: {clustered: true, hold: func(f *waitFixture) ([]string, func()) {
		f.srv.splitPause.Close(time.Hour)
		if f.event == onSplit { // it opens the barrier
			return nil, nil
		}
		return nil, f.srv.splitPause.Open
	}},
	forOverload: {
		clustered: true,
		prepare: func(f *waitFixture) {
			f.srv.throttle.Limit = func() int {
				if f.held.Load() {
					return 0
				}
				return costPerCPU
			}
		},
		hold: func(f *waitFixture) ([]string, func()) {
			update := func() { f.srv.throttle.Hold(new(throttle.Turn), 0) }
			update()
			return nil, update
		},
	},
	forRedirect: {
		clustered: true,
		prepare: func(f *waitFixture) {
			clusterOf(f.srv).pauseRedirect = func(wake func()) {
				go func() {
					<-f.released
					wake()
				}()
			}
		},
		hold: func(f *waitFixture) ([]string, func()) {
			f.user.conn.Close()
			f.connect(f.srv.AddrCluster())
			f.user.expect("CLIENT SETINFO LIB-NAME go-redis", "OK")
			f.srv.outages.CountLoss()
			return []string{"SET n " + strings.Repeat("v", 2*onePiece) + " XX"}, func() { // too long to be redirected
				if f.event == onSplit {
					f.admin.do("DEL n") // waits for the new leader, which the cluster port would not do
				}
			}
		},
	},
	forLock: {delaysSplit: true, hold: func(f *waitFixture) ([]string, func()) {
		stalled := dial(f.t, f.srv)
		f.sessionOf(stalled).conn.Post(func(*network.Conn) { <-f.released })
		eventually(f.t, "a call stalls", f.srv.net.Stalled)
		return nil, f.lock("n")
	}},
	forPause: {droppedBy: []waitEvent{onHalfClose, onClose}, hold: func(f *waitFixture) ([]string, func()) {
		f.admin.expect("CLIENT PAUSE 3600000 WRITE", "OK")
		if f.event == onShutdown { // it ends the pause
			return nil, nil
		}
		return nil, f.srv.pauses.End
	}},
	forBuffers: {
		prepare: func(f *waitFixture) {
			f.srv.cron.stop() // it reads the mode
			f.srv.mode = congestedMode{f.srv.mode, new(admit.Barrier)}
			f.srv.cron = startCron(f.srv)
		},
		hold: func(f *waitFixture) ([]string, func()) {
			publishers := f.srv.mode.peerCongestion()
			publishers.Close(0)
			return []string{"PUBLISH channel message"}, publishers.Open
		},
	},
	forReply:  {hold: holdReplyTurns},
	forMemory: {expires: true, hold: holdReservations},
	forReplication: {clustered: true, delaysSplit: true, hold: func(f *waitFixture) ([]string, func()) {
		return []string{"SET other 2", "PING"}, f.lock("other") // the entry cannot be applied
	}},
	forWorker: {delaysSplit: true, hold: func(f *waitFixture) ([]string, func()) {
		return []string{"KEYS *"}, f.lock("other")
	}},
	forPeers: {
		prepare: func(f *waitFixture) {
			f.replaceEcho(func(s *session, c *engine.Call) {
				s.putAside(forPeers, c, func(out *protocol.Writer, _ func() bool) {
					<-f.released
					out.Int(0)
				})
			})
		},
		hold: func(*waitFixture) ([]string, func()) { return []string{"ECHO slowly"}, nil },
	},
	forReplicas: {standalone: true, droppedBy: []waitEvent{onHalfClose, onClose}, hold: func(f *waitFixture) ([]string, func()) {
		if f.expires = f.event == onShutdown; f.expires {
			return []string{"WAIT 1 200"}, nil
		}
		return []string{"WAIT 1 0"}, nil
	}},
	forBlocked: {droppedBy: []waitEvent{onHalfClose, onClose, onShutdown}, hold: func(f *waitFixture) ([]string, func()) {
		return []string{"BLPOP queue 0"}, func() {
			if f.event == onSplit {
				f.admin.do("RPUSH queue job")
			} else if f.event != onShutdown {
				f.admin.expect("RPUSH queue job", "(integer) 1", "LLEN queue", "(integer) 1")
			}
		}
	}},
}

// congestedMode makes publishers wait.
type congestedMode struct {
	mode
	publishers *admit.Barrier
}

func (m congestedMode) peerCongestion() *admit.Barrier { return m.publishers }

// holdReplyTurns queues enough turns to keep the lane of large replies full for minutes.
func holdReplyTurns(f *waitFixture) (request []string, release func()) {
	for range 6 {
		f.admin.do("RPUSH large" + strings.Repeat(" "+strings.Repeat("v", 10_000), 100))
	}
	f.user.expect("WATCH large", "OK", "MULTI", "OK", "DEL large", "QUEUED", "LRANGE large 0 -1", "QUEUED") // only the guess is large
	turns := make([]*reserve.ReplyTurn, 100)
	for i := range turns {
		turns[i] = f.srv.ks.Reservations().NewReplyTurn(f.srv.ks.MaxMemory())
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
	for f.user.expect("MULTI", "OK"); f.session.QueuedInput() < queueStep-2*size && !f.t.Failed(); {
		f.user.expect(set, "QUEUED")
	}
	others := make([]reserve.Reservation, 1000)
	for i := range others {
		need := reserve.Need{Peak: reserve.Window.Of(f.srv.ks.MaxMemory()), Deadline: time.Now().Add(time.Hour)}
		others[i].Init(f.srv.ks.Reservations()).Request(need, func() {})
	}
	return []string{set, set, "EXEC"}, func() {
		for i := range others {
			others[i].Release()
		}
	}
}
