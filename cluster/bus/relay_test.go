package bus_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/bus/sim"
)

// Kinds of calls of these tests.
const (
	kindEcho  = 1 // answers with the caller's name and the body
	kindNever = 2 // is not answered
	kindCount = 3 // counts in seen
	kindLong  = 4 // answers with a long body
)

// triangle is three nodes in a simulated network.
type triangle struct {
	t    *testing.T
	net  *sim.Sim
	node map[string]*bus.Bus
	seen atomic.Int64 // casts and calls of kindCount that were handled
	last atomic.Pointer[string]
}

const longAnswer = 3 << 20

func inTriangle(t *testing.T, f func(*triangle)) {
	synctest.Test(t, func(t *testing.T) {
		w := &triangle{t: t, net: sim.New(sim.Options{Seed: 1, MinDelay: 100 * time.Microsecond, MaxDelay: 300 * time.Microsecond}), node: map[string]*bus.Bus{}}
		for _, name := range []string{"a", "b", "c"} {
			w.open(name, 1)
		}
		for from, b := range w.node {
			for to := range w.node {
				if from != to {
					w.works(b, to)
				}
			}
		}
		f(w)
		for _, b := range w.node {
			b.Close()
		}
		w.net.Close()
	})
}

func (w *triangle) open(name string, incarnation uint64) {
	w.t.Helper()
	b, err := w.net.Open(bus.Options{Self: name, Incarnation: incarnation, ClusterName: "test", ClusterID: "id"})
	if err != nil {
		w.t.Fatal(err)
	}
	b.SetResolver(w.net.Addr)
	b.Handle(kindEcho, func(r bus.Request) { r.Reply(fmt.Appendf(nil, "%s#%d %s", r.From, r.Peer.Incarnation, r.Body)) })
	b.Handle(kindNever, func(bus.Request) {})
	b.Handle(kindCount, func(r bus.Request) {
		text := string(r.Body)
		w.last.Store(&text)
		w.seen.Add(1)
		r.Reply(nil)
	})
	b.Handle(kindLong, func(r bus.Request) { r.Reply(make([]byte, longAnswer)) })
	w.node[name] = b
}

func ask(b *bus.Bus, to string, kind uint8, body string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	answer, err := b.Call(ctx, to, kind, []byte(body))
	return string(answer), err
}

// works makes calls until one is answered, and tells how long that took.
func (w *triangle) works(from *bus.Bus, to string) time.Duration {
	w.t.Helper()
	begun := time.Now()
	for time.Since(begun) < 20*time.Second {
		answer, err := ask(from, to, kindEcho, "x")
		if err == nil {
			if want := from.Self() + "#"; answer[:len(want)] != want {
				w.t.Errorf("the call seemed to come from %q", answer)
			}
			return time.Since(begun)
		}
		time.Sleep(10 * time.Millisecond)
	}
	w.t.Fatalf("%s does not reach %s", from.Self(), to)
	return 0
}

func (w *triangle) relayed() uint64 { return w.node["c"].Stats().Relayed }

// noticed is within what time a link that is cut must be gone around.
const noticed = 900 * time.Millisecond

func TestCallsGoAroundACutLink(t *testing.T) {
	cuts := map[string][][2]string{
		"link": {{"a", "b"}, {"b", "a"}}, "requests": {{"a", "b"}}, "answers": {{"b", "a"}},
	}
	for name, cut := range cuts {
		t.Run(name, func(t *testing.T) {
			inTriangle(t, func(w *triangle) {
				for _, link := range cut {
					w.net.Cut(link[0], link[1])
				}
				for _, pair := range [][2]string{{"a", "b"}, {"b", "a"}} {
					if took := w.works(w.node[pair[0]], pair[1]); took > noticed {
						t.Errorf("%s reached %s after %s", pair[0], pair[1], took)
					}
				}
				if w.relayed() == 0 {
					t.Error("nothing was relayed")
				}
				if got := w.node["a"].Relayed(); len(got) != 1 || got[0] != "b" {
					t.Errorf("a reaches %q by others", got)
				}
				if answer, err := ask(w.node["a"], "b", kindLong, ""); err != nil || len(answer) != longAnswer {
					t.Errorf("a long answer: %d bytes, %v", len(answer), err)
				}
				w.node["a"].Cast("b", kindCount, []byte("cast"))
				time.Sleep(10 * time.Millisecond)
				if w.seen.Load() != 1 || *w.last.Load() != "cast" {
					t.Error("a cast did not arrive")
				}
				w.net.HealAll()
				time.Sleep(3 * time.Second)
				before := w.relayed()
				w.works(w.node["a"], "b")
				w.works(w.node["b"], "a")
				if w.relayed() != before || len(w.node["a"].Relayed()) != 0 {
					t.Error("calls are relayed though the link is back")
				}
			})
		})
	}
}

// TestACallThatIsRepeatedAtOnceGoesAround: who is told that a call has failed makes the next
// before anything else happens.
func TestACallThatIsRepeatedAtOnceGoesAround(t *testing.T) {
	inTriangle(t, func(w *triangle) {
		a := w.node["a"]
		a.CallAsync("b", kindNever, nil, time.Minute, func([]byte, error) {})
		time.Sleep(300 * time.Millisecond) // it is pinged: all connections stand
		w.net.Cut("b", "a")
		begun, answered := time.Now(), make(chan struct{})
		call := func(next func()) {
			a.CallAsync("b", kindEcho, []byte("x"), 5*time.Second, func(_ []byte, err error) {
				if err == nil {
					close(answered)
					return
				}
				next()
			})
		}
		var later func()
		later = func() { time.AfterFunc(10*time.Millisecond, func() { call(later) }) }
		call(func() { call(later) })
		<-answered
		if took := time.Since(begun); took > noticed {
			t.Errorf("it took %s", took)
		}
	})
}

// TestWhatWaitsOverACutLinkEnds: a call that was sent is told to be unknown as soon as
// the link is given up, not when its time is over.
func TestWhatWaitsOverACutLinkEnds(t *testing.T) {
	inTriangle(t, func(w *triangle) {
		done := make(chan error, 1)
		w.node["a"].CallAsync("b", kindNever, nil, time.Minute, func(_ []byte, err error) { done <- err })
		time.Sleep(5 * time.Second)
		select {
		case err := <-done:
			t.Fatalf("a node that answers pings was given up: %v", err)
		default:
		}
		w.net.Cut("b", "a")
		begun := time.Now()
		if err := <-done; !errors.Is(err, bus.ErrUnknown) || time.Since(begun) > noticed {
			t.Errorf("%v after %s", err, time.Since(begun))
		}
	})
}

// TestNothingArrivesTwice: what was given up on a cut link is not handled after what came
// by the relay, though the link is back.
func TestNothingArrivesTwice(t *testing.T) {
	inTriangle(t, func(w *triangle) {
		w.net.Cut("a", "b")
		if _, err := ask(w.node["a"], "b", kindCount, "old"); !errors.Is(err, bus.ErrUnknown) {
			t.Fatal(err)
		}
		for w.seen.Load() == 0 {
			ask(w.node["a"], "b", kindCount, "new") //nolint:errcheck // until it works
			time.Sleep(10 * time.Millisecond)
		}
		w.net.HealAll()
		time.Sleep(20 * time.Second)
		if n := w.seen.Load(); n != 1 || *w.last.Load() != "new" {
			t.Errorf("%d calls were handled, the last is %q", n, *w.last.Load())
		}
	})
}

// TestARelayedCallIsMeantForOneIncarnation: it ends without effect when the target has
// started anew, and the next one reaches the new incarnation.
func TestARelayedCallIsMeantForOneIncarnation(t *testing.T) {
	inTriangle(t, func(w *triangle) {
		w.net.Cut("a", "b")
		w.works(w.node["a"], "b")
		w.net.Crash("b")
		w.node["b"].Close()
		w.open("b", 2)
		w.works(w.node["c"], "b")
		if _, err := ask(w.node["a"], "b", kindCount, "for the old one"); !errors.Is(err, bus.ErrUnsent) || w.seen.Load() != 0 {
			t.Errorf("%v, %d handled", err, w.seen.Load())
		}
		if took := w.works(w.node["a"], "b"); took > noticed {
			t.Errorf("the new incarnation was reached after %s", took)
		}
	})
}

// TestANodeThatNobodyReachesFailsAtOnce: a hung node keeps no call waiting once it is
// known to hang, and is there again soon after it goes on.
func TestANodeThatNobodyReachesFailsAtOnce(t *testing.T) {
	inTriangle(t, func(w *triangle) {
		w.net.Pause("b")
		ask(w.node["a"], "b", kindEcho, "") //nolint:errcheck // it shows that b hangs
		time.Sleep(time.Second)
		for range 20 {
			begun := time.Now()
			if _, err := ask(w.node["a"], "b", kindEcho, ""); !errors.Is(err, bus.ErrUnsent) || time.Since(begun) > 0 {
				t.Fatalf("%v after %s", err, time.Since(begun))
			}
			time.Sleep(50 * time.Millisecond)
		}
		w.net.Resume("b")
		if took := w.works(w.node["a"], "b"); took > 2*time.Second {
			t.Errorf("reached again after %s", took)
		}
	})
}

// TestARelayRefusesWhatIsTooMuch: a node waits for a bounded number of others' calls; those
// behind them had no effect, and there is room again when some have ended.
func TestARelayRefusesWhatIsTooMuch(t *testing.T) {
	inTriangle(t, func(w *triangle) {
		w.net.Cut("a", "b")
		w.works(w.node["a"], "b")
		const calls, bound = 17_000, 16 << 10
		var unsent, unknown atomic.Int64
		for range calls {
			w.node["a"].CallAsync("b", kindNever, nil, time.Second, func(_ []byte, err error) {
				if errors.Is(err, bus.ErrUnsent) {
					unsent.Add(1)
				} else {
					unknown.Add(1)
				}
			})
		}
		time.Sleep(3 * time.Second)
		if unknown.Load() != bound || unsent.Load() != calls-bound {
			t.Errorf("%d calls were passed on and %d refused; the bound is %d", unknown.Load(), unsent.Load(), bound)
		}
		w.works(w.node["a"], "b")
	})
}
