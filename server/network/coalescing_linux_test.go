package network

import (
	"testing"
	"time"
)

// coalescingTrial is a loop in virtual time, whose connections send in turns.
type coalescingTrial struct {
	coalescing
	now   time.Time
	pause time.Duration // that the system makes
}

// run has so many connections send at a rate for a second, and returns how many pauses there were.
func (x *coalescingTrial) run(conns, rate int, iteration time.Duration) (pauses int) {
	all := make([]Conn, conns)
	x.sleep = func() { x.now = x.now.Add(x.pause) }
	start := x.now
	for sent := 0; sent < rate; {
		if due := start.Add(time.Duration(sent) * time.Second / time.Duration(rate)); x.now.Before(due) {
			x.now = due
		}
		began := x.now
		for ; sent < rate && time.Duration(sent)*time.Second/time.Duration(rate) <= began.Sub(start); sent++ {
			x.noteRead(&all[sent%conns], began)
		}
		x.now = began.Add(iteration)
		if x.tryPause(began, iteration, func() time.Time { return x.now }) {
			pauses++
		}
	}
	return pauses
}

func TestALoopPausesOnlyWhereThatSlowsNobodyDown(t *testing.T) {
	const us = time.Microsecond
	for _, c := range []struct {
		what             string
		conns, rate      int
		iteration, pause time.Duration
		least, most      int
	}{
		{"many clients", 50, 50_000, 15 * us, 60 * us, 12_000, 14_000},
		{"few requests", 50, 15_000, 15 * us, 60 * us, 0, 0},
		{"one client that waits for each reply", 1, 30_000, 15 * us, 60 * us, 0, 0},
		{"some that do", 16, 60_000, 15 * us, 60 * us, 0, 0},
		{"a loop without time to spare", 500, 100_000, 200 * us, 60 * us, 0, 0},
		{"coarse timers", 500, 50_000, 15 * us, time.Millisecond, 4, 4},
	} {
		x := coalescingTrial{now: time.Unix(1000, 0), pause: c.pause}
		if got := x.run(c.conns, c.rate, c.iteration); got < c.least || got > c.most {
			t.Errorf("%s: %d pauses in a second, want %d to %d", c.what, got, c.least, c.most)
		}
	}
}

func TestPausesEndWithTheLoadThatTheyAreFor(t *testing.T) {
	x := coalescingTrial{now: time.Unix(1000, 0), pause: 60 * time.Microsecond}
	x.run(50, 50_000, 15*time.Microsecond)
	if got, window := x.run(1, 30_000, 15*time.Microsecond), 70; got > 2*window {
		t.Errorf("a single client was paused for %d times", got)
	}
}
