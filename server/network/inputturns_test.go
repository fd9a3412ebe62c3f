package network

import (
	"testing"
	"time"
)

func TestInputTurnsFollowTheOrderOfArrival(t *testing.T) {
	now := time.Now()
	s, limits := &Server{clock: func() time.Time { return now }, millis: time.Time.UnixMilli}, fullLimits()
	s.limits.Store(&limits)
	s.partial.Store(1 << 20)
	conns := make([]*Conn, 5)
	for i := range conns {
		conns[i] = &Conn{srv: s}
		conns[i].inHeld.Store(1)
		if got := conns[i].MayKeep(2000); got != (i == 0) {
			t.Fatalf("first attempt of client %d: %t", i, got)
		}
	}
	for next, endTurn := range []func(){
		func() { conns[0].inHeld.Store(0) },
		func() { conns[1].gone.Store(true) },
		func() { now = now.Add(overflowTurn) },
	} {
		endTurn()
		for i := len(conns) - 1; i > next; i-- {
			if got := conns[i].MayKeep(2000); got != (i == next+1) {
				t.Fatalf("client %d after the turn of client %d: %t", i, next, got)
			}
		}
	}
	if now = now.Add(2 * overflowTurn); !conns[0].MayKeep(2000) {
		t.Error("a client that no longer retries holds up the queue")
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
