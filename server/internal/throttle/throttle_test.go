package throttle

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fullGate returns a gate that the returned turn fills.
func fullGate(outage bool) (*Gate, *Turn) {
	g, t := &Gate{Limit: func() int { return 10 }, Outage: func() bool { return outage }, Overloaded: func() {}}, new(Turn)
	g.Idle = func() bool { return false }
	g.Hold(t, 10)
	return g, t
}

func TestOrderOfTurns(t *testing.T) {
	for wait, want := range map[time.Duration][]int{0: {0, 1, 3, 4}, standingAfter: {4, 0, 3, 1}} {
		synctest.Test(t, func(t *testing.T) {
			g, holder := fullGate(false)
			var turns [5]Turn
			var got []int
			for i := range turns {
				g.Wait(&turns[i], 10, func() { got = append(got, i) })
			}
			g.Hold(&turns[2], 0) // it disconnects
			time.Sleep(wait)
			for i := range want {
				if g.Hold(holder, 0); !slices.Equal(got, want[:i+1]) {
					t.Fatalf("after %s, the turns went to %v, want %v", wait, got, want[:i+1])
				}
				if stats := g.Stats(); stats != (Stats{Waiting: len(want) - len(got), Granted: int64(len(got))}) {
					t.Errorf("got %+v after %d turns", stats, len(got))
				}
				holder = &turns[got[i]]
			}
			if g.Hold(holder, 0); g.Full() {
				t.Error("the gate is full without any work")
			}
		})
	}
}

func TestStuckWorkStopsCounting(t *testing.T) {
	for outage, limit := range map[bool]time.Duration{false: 2 * generationSpan, true: 2 * checkEvery} {
		synctest.Test(t, func(t *testing.T) {
			g, stuck := fullGate(outage)
			var woken atomic.Bool
			g.Wait(new(Turn), 10, func() { woken.Store(true) })
			if time.Sleep(limit - 1); woken.Load() {
				t.Errorf("a client was admitted before %s", limit)
			}
			if time.Sleep(2 * time.Nanosecond); !woken.Load() {
				t.Errorf("a client still waits after %s", limit)
			}
			if g.Hold(stuck, 0); !g.Full() {
				t.Error("the stuck work was deducted twice")
			}
		})
	}
}

func TestDeferredClientsComeLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, holder := fullGate(false)
		var turns [5]Turn
		var got []int
		for i := range turns {
			g.Wait(&turns[i], 1, func() { got = append(got, i) })
		}
		for _, i := range []int{0, 1, 2, 0, 3} {
			if ok := g.Defer(&turns[i], 3); ok != (i < 3) {
				t.Errorf("Defer returned %v for client %d", ok, i)
			}
		}
		g.Hold(&turns[1], 0) // it is killed
		g.Hold(holder, 0)
		if want := []int{3, 4, 0, 2}; !slices.Equal(got, want) {
			t.Errorf("the turns went to %v, want %v", got, want)
		}
	})
}

func TestLimitGrowsOnlyWhileTheCPUsAreIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var idle atomic.Bool
		var woken atomic.Int32
		idle.Store(true)
		g := &Gate{Limit: func() int { return 10 }, Outage: func() bool { return false }, Overloaded: func() {}, Idle: idle.Load}
		var turns [20]Turn
		for i := range turns {
			g.Wait(&turns[i], 10, func() { woken.Add(1) })
		}
		if time.Sleep(4*checkEvery + 1); woken.Load() != 8 {
			t.Errorf("an idle node admitted %d clients, want 8", woken.Load())
		}
		idle.Store(false)
		time.Sleep(3 * checkEvery)
		for i := range 8 {
			g.Hold(&turns[i], 0)
		}
		if n := woken.Load() - 8; n != 1 {
			t.Errorf("a busy node admitted %d clients, want 1", n)
		}
	})
}
