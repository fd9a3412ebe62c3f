package network

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/internal/admit"
)

// idleThread drops its mail, so that a test decides when a connection is served.
type idleThread struct{ thread }

func (idleThread) post(message) {}

// queuedClients returns an overflowing server with n clients. The first has the turn, and the others have tickets.
// wantAdmitted checks that exactly the first count clients have stopped waiting.
func queuedClients(t *testing.T, n int) (s *Server, conns []*Conn, wantAdmitted func(count int)) {
	s, limits := &Server{clock: time.Now, millis: time.Time.UnixMilli, charge: func(int64) {}}, fullLimits()
	limits.BufferTotal = 2 * smallRequest * grantPart // two clients per batch
	s.limits.Store(&limits)
	s.initGranters()
	s.CountQueuedInput(1 << 20)
	var tickets []*admit.Ticket
	for range n {
		c := &Conn{srv: s, thread: idleThread{}}
		c.SetHeld(1)
		conns, tickets = append(conns, c), append(tickets, c.AdmitInput(2000))
	}
	t.Cleanup(func() {
		for _, c := range conns {
			c.release()
		}
		wantAdmitted(n)
		if g := &s.granters[requestInput]; g.running.Load() || slices.ContainsFunc(conns, g.grants.Has) || g.holder.Load() != nil {
			t.Error("the granter retains closed connections")
		}
	})
	return s, conns, func(count int) {
		t.Helper()
		synctest.Wait()
		for i, ticket := range tickets {
			if ticket.Waiting() != (i >= count) {
				t.Fatalf("client %d waits: %t; want %d admitted clients", i, ticket.Waiting(), count)
			}
		}
	}
}

func TestInputTurnsFollowTheOrderOfArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, conns, wantAdmitted := queuedClients(t, 7)
		wantAdmitted(1)
		for i, endTurn := range []func(){
			func() { conns[0].SetHeld(0) },
			func() { conns[1].release() },
			func() { time.Sleep(admit.Request.Turn) },
		} {
			endTurn()
			wantAdmitted(i + 2)
			next := conns[i+1]
			if s.granters[requestInput].served(next); !next.waking.Load() || next.AdmitInput(2000) != nil {
				t.Fatalf("client %d was not woken with the turn", i+1)
			}
		}
		conns[4].AdmitInput(1) // it no longer needs a turn
		conns[3].SetHeld(0)
		wantAdmitted(6)
		if conns[6].waking.Load() {
			t.Error("a client was woken before its turn")
		}
	})
}

func TestClientsResumeInBatchesAfterAShortage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, conns, wantAdmitted := queuedClients(t, 8)
		wantAdmitted(1)
		time.Sleep(time.Millisecond) // so that the turn and the grants do not expire at the same instant
		s.CountQueuedInput(-1 << 20)
		wantAdmitted(3)
		s.granters[requestInput].served(conns[1])
		wantAdmitted(4)
		time.Sleep(admit.Read.Turn)
		wantAdmitted(6)
	})
}

func TestAnArrivedCommandStopsWaitingAtItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, conns, _ := queuedClients(t, 20)
		last := conns[19]
		last.fd = -1
		time.Sleep(arrivedWait - granterTick)
		if last.waking.Load() || last.AdmitCommand(smallRequest, smallRequest) == nil {
			t.Fatal("the wait ended early")
		}
		time.Sleep(2 * granterTick)
		if !last.waking.Load() || last.AdmitCommand(smallRequest, smallRequest) != nil {
			t.Error("the command still waits")
		}
	})
}

func TestPublishersAreWokenWhenCongestionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, _ := queuedClients(t, 0)
		for _, end := range []func(){func() { s.chargeOutput(0) }, func() { time.Sleep(maxCongestion) }} {
			s.beginCongestion(s.nowMs())
			ticket := s.Congestion().Wait(func(admit.State) {})
			if !ticket.Waiting() {
				t.Error("publishers do not wait")
			}
			end()
			if synctest.Wait(); ticket.Waiting() || s.Congestion() != nil {
				t.Error("publishers still wait")
			}
		}
	})
}

// occupyTurn causes a shortage, and holds a turn until the result is called. Time stands still.
func occupyTurn(t *testing.T, o Options, kind inputKind) (w *world, release func()) {
	frozen := time.Now()
	o.Limits, o.Now = fullLimits(), func() time.Time { return frozen }
	w = start(t, o)
	w.srv.CountQueuedInput(1 << 20)
	holder := w.srv.newConn(nil, idleThread{}, netip.AddrPort{}, -1)
	holder.addBacklog([]byte("x"))
	w.srv.granters[kind].turn.Resource.Turn = time.Hour
	w.srv.granters[kind].request(holder, 1, nil)
	t.Cleanup(holder.release)
	return w, holder.release
}

func TestAGrantResumesATLSRecord(t *testing.T) {
	w, release := occupyTurn(t, Options{}, requestInput)
	if w.srv.Loops() == 0 {
		t.Skip("only loops leave records in the socket")
	}
	w.useTLS()
	sock, err := net.Dial("tcp", w.addr)
	w.must(err)
	c := w.handshake(sock, &tls.Config{DynamicRecordSizingDisabled: true})
	c.ping()
	value := strings.Repeat("x", 2*smallRequest)
	c.send("ECHO %s\r\n", value)
	w.eventually("the record waits", w.srv.granters[requestInput].running.Load)
	release()
	c.want("$8192", value)
}

func TestABacklogWaitEndsWithAGrantAReadOrAClose(t *testing.T) {
	suite.Extended(t)
	for _, goroutines := range []bool{false, true} {
		for _, end := range []string{"grant", "read", "close"} {
			t.Run(fmt.Sprintf("%s/goroutines=%t", end, goroutines), func(t *testing.T) {
				w, release := occupyTurn(t, Options{Goroutines: goroutines}, backlogInput)
				w.toy.backlogs.Store(true)
				c := w.dial()
				c.ping()
				conn, g := w.only(), &w.srv.granters[backlogInput]
				c.send("FILL 16000000\r\n")
				w.eventually("the write blocks", func() bool { return conn.blockedSince.Load() != 0 })
				c.send("PING\r\n")
				waits := func() bool {
					now := w.srv.nowMs()
					conn.blockedSince.CompareAndSwap(now, now-stallTime.Milliseconds())
					w.srv.sweep()
					return g.running.Load()
				}
				w.eventually("the backlog waits", waits)
				switch end {
				case "close":
					conn.Kill(nil)
					w.eventually("the wait ends", func() bool { return w.toy.closed.Load() == 1 && !g.running.Load() })
					return
				case "grant":
					release()
					w.eventually("the backlog is read", func() bool { waits(); return conn.hasBacklog() })
				}
				c.want("$16000000", strings.Repeat("x", 16000000), "+PONG")
			})
		}
	}
}

func TestBuffersAndBacklogsShareOneLimit(t *testing.T) {
	var backlogs int64
	s, limits := new(Server), fullLimits()
	limits.OverflowTotal, limits.Backlogs = 8<<20, func() (int64, bool) { return backlogs, true }
	s.limits.Store(&limits)
	s.partial.Store(5 << 20)
	if backlogs = s.BacklogRoom(0); backlogs != 3<<20 || s.overflows(0) {
		t.Errorf("room = %d, overflows = %t", backlogs, s.overflows(0))
	}
	if backlogs++; !s.overflows(0) {
		t.Error("backlogs do not count")
	}
}

func TestOutputIsNotPressedWhileTheSocketAcceptsIt(t *testing.T) {
	s, limits := new(Server), fullLimits()
	s.limits.Store(&limits)
	s.output.Store(1 << 20)
	c := &Conn{srv: s}
	if c.queued.Store(scratchSize); c.OutputPressed() {
		t.Error("a client that keeps up has to wait")
	}
	if c.outSize.Store(1); !c.OutputPressed() {
		t.Error("more is buffered for a full socket")
	}
}
