package sim_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world opens nodes a, b and c in a network, in virtual time.
func world(t *testing.T, opts sim.Options, f func(*testing.T, *sim.Sim, map[string]*bus.Bus)) {
	synctest.Test(t, func(t *testing.T) {
		s := sim.New(opts)
		nodes := map[string]*bus.Bus{}
		for _, name := range []string{"a", "b", "c"} {
			nodes[name] = open(t, s, name)
		}
		f(t, s, nodes)
		for _, b := range nodes {
			b.Close()
		}
		s.Close()
	})
}

func open(t *testing.T, s *sim.Sim, name string) *bus.Bus {
	b, err := s.Open(bus.Options{Self: name, ClusterName: "test", ClusterID: "id", Silence: -1})
	if err != nil {
		t.Fatal(err)
	}
	b.SetResolver(s.Addr)
	b.Handle(1, func(r bus.Request) { r.Reply(r.Body) })
	return b
}

func call(b *bus.Bus, to string, d time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	_, err := b.Call(ctx, to, 1, []byte("x"))
	return err
}

func TestMessagesTakeTheirTime(t *testing.T) {
	world(t, sim.Options{Seed: 1, MinDelay: 5 * time.Millisecond, MaxDelay: 9 * time.Millisecond}, func(t *testing.T, s *sim.Sim, n map[string]*bus.Bus) {
		if err := call(n["a"], "b", time.Second); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		if err := call(n["a"], "b", time.Second); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took < 10*time.Millisecond || took > 18*time.Millisecond {
			t.Errorf("a round trip took %v", took)
		}
	})
}

func TestACutHoldsBackAndHealsOrBreaks(t *testing.T) {
	world(t, sim.Options{Seed: 1, MinDelay: time.Millisecond, Break: 3 * time.Second}, func(t *testing.T, s *sim.Sim, n map[string]*bus.Bus) {
		call(n["a"], "b", time.Second)
		s.Cut("b", "a") // one way: the request arrives, the answer does not
		done := make(chan error, 1)
		n["a"].CallAsync("b", 1, nil, 0, func(_ []byte, err error) { done <- err })
		time.Sleep(time.Second)
		select {
		case err := <-done:
			t.Errorf("answered over a cut: %v", err)
		default:
		}
		s.Heal("b", "a")
		if err := <-done; err != nil {
			t.Errorf("after the cut: %v", err)
		}
		s.Partition([]string{"a"}, []string{"b", "c"})
		start := time.Now()
		n["a"].CallAsync("b", 1, nil, 0, func(_ []byte, err error) { done <- err })
		if err := <-done; !errors.Is(err, bus.ErrUnknown) || time.Since(start) > 4*time.Second {
			t.Errorf("%v after %v", err, time.Since(start))
		}
		if err := call(n["a"], "b", 500*time.Millisecond); err == nil {
			t.Error("a new connection over a cut")
		}
		if err := call(n["b"], "c", time.Second); err != nil {
			t.Errorf("within a side: %v", err)
		}
		s.HealAll()
		time.Sleep(3 * time.Second)
		if err := call(n["a"], "b", 5*time.Second); err != nil {
			t.Errorf("healed: %v", err)
		}
	})
}

func TestAPausedNodeAnswersLater(t *testing.T) {
	world(t, sim.Options{Seed: 1}, func(t *testing.T, s *sim.Sim, n map[string]*bus.Bus) {
		call(n["a"], "b", time.Second)
		s.Pause("b")
		start := time.Now()
		done := make(chan error, 1)
		n["a"].CallAsync("b", 1, nil, 0, func(_ []byte, err error) { done <- err })
		time.Sleep(2 * time.Second)
		s.Resume("b")
		if err := <-done; err != nil || time.Since(start) < 2*time.Second {
			t.Errorf("%v after %v", err, time.Since(start))
		}
	})
}

func TestACrashBreaksConnectionsAndARestartIsReached(t *testing.T) {
	world(t, sim.Options{Seed: 1, MinDelay: 50 * time.Millisecond}, func(t *testing.T, s *sim.Sim, n map[string]*bus.Bus) {
		call(n["a"], "b", time.Second)
		done := make(chan error, 1)
		n["a"].CallAsync("b", 1, nil, 0, func(_ []byte, err error) { done <- err })
		time.Sleep(20 * time.Millisecond)
		start := time.Now()
		s.Crash("b")
		if err := <-done; !errors.Is(err, bus.ErrUnknown) || time.Since(start) > time.Millisecond {
			t.Errorf("%v after %v", err, time.Since(start))
		}
		time.Sleep(50 * time.Millisecond)
		if err := call(n["a"], "b", time.Second); !errors.Is(err, bus.ErrUnsent) {
			t.Errorf("nobody is there: %v", err)
		}
		if err := call(n["b"], "a", time.Second); err == nil {
			t.Error("a dead process speaks")
		}
		n["b"].Close()
		n["b"] = open(t, s, "b")
		time.Sleep(50 * time.Millisecond)
		if err := call(n["a"], "b", time.Second); err != nil {
			t.Errorf("restarted: %v", err)
		}
	})
}

// TestLossIsDecidedByTheSeed sends numbered calls one by one and compares which
// of them were lost.
func TestLossIsDecidedByTheSeed(t *testing.T) {
	lost := func(seed uint64) (list string) {
		world(t, sim.Options{Seed: seed, Loss: 0.2, MinDelay: time.Millisecond}, func(t *testing.T, s *sim.Sim, n map[string]*bus.Bus) {
			for i := range 50 {
				if err := call(n["a"], "b", 20*time.Millisecond); err != nil {
					list += fmt.Sprint(i, " ")
				}
			}
		})
		return list
	}
	one, again, two := lost(1), lost(1), lost(2)
	if one == "" || one != again || one == two {
		t.Errorf("lost %q, then %q; with another seed %q", one, again, two)
	}
}

func TestCallsKeepTheirOrderOnABadNetwork(t *testing.T) {
	world(t, sim.Options{Seed: 4, Loss: 0.1, Reorder: 0.5, Duplicate: 0.5, MaxDelay: 5 * time.Millisecond}, func(t *testing.T, s *sim.Sim, n map[string]*bus.Bus) {
		var last atomic.Uint64
		n["b"].Handle(2, func(r bus.Request) {
			if now := binary.LittleEndian.Uint64(r.Body); now <= last.Load() {
				t.Errorf("%d after %d", now, last.Load())
			} else {
				last.Store(now)
			}
		})
		for i := range uint64(500) {
			n["a"].Cast("b", 2, binary.LittleEndian.AppendUint64(nil, i+1))
		}
		time.Sleep(time.Second)
		if last.Load() < 490 {
			t.Errorf("the last that arrived is %d", last.Load())
		}
	})
}

func TestResetConnectionsEndsCallsAndNodesDialAgain(t *testing.T) {
	world(t, sim.Options{MinDelay: time.Millisecond}, func(t *testing.T, s *sim.Sim, n map[string]*bus.Bus) {
		n["b"].Handle(2, func(bus.Request) {}) // never answers
		ended := make(chan error, 1)
		n["a"].CallAsync("b", 2, nil, time.Hour, func(_ []byte, err error) { ended <- err })
		time.Sleep(time.Second)
		began := time.Now()
		s.ResetConnections()
		if err := <-ended; !errors.Is(err, bus.ErrUnknown) || time.Since(began) > time.Second {
			t.Errorf("the call ended after %v with %v", time.Since(began), err)
		}
		time.Sleep(time.Second)
		if _, err := n["a"].Call(context.Background(), "b", 1, nil); err != nil {
			t.Errorf("the next call: %v", err)
		}
	})
}
