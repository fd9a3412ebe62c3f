package session_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/protocol"
)

func TestTrackingRedirectsToAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &faultyCluster{keys: strings.NewReplacer()}
		g.virtualNodes = newVirtual(t, 3, "--partitions", "auto", "--leaders-follow-traffic", "no")
		g.network.Set(sim.Options{MinDelay: linkDelay})
		g.start()
		defer g.close()
		defer g.kill()
		g.await("a healthy cluster", g.healthy)
		for i := range 3 {
			g.order = append(g.order, (g.leaderOf("0")+i)%3)
		}
		defer func() {
			for _, p := range g.conns {
				p.Conn.Close()
			}
		}()

		writer, reader := g.dial(0), g.dial(1)
		listen := func() *pipedClient {
			listener := g.dial(2)
			reader.expect("CLIENT TRACKING ON REDIRECT "+listener.do("CLIENT ID"), "OK")
			listener.do("SUBSCRIBE __redis__:invalidate")
			return listener
		}
		// received returns the keys that a listener is told to drop within a period, with * for all keys.
		received := func(listener *pipedClient, period time.Duration) (keys string) {
			for end := time.After(period); ; {
				select {
				case r := <-listener.in:
					if named := r.Elems[2]; named.Kind == protocol.ArrayKind {
						keys += string(named.Elems[0].Str)
					} else {
						keys += "*"
					}
				case <-end:
					return keys
				}
			}
		}
		listener := listen()

		reader.do("GET a; GET b")
		writer.do("SET a 1; SET b 1; SET c 1")
		if got := received(listener, 5*time.Second); got != "ab" {
			t.Errorf("in a healthy cluster, the listener received %q, want ab", got)
		}

		// A cut between the two nodes hides a change. The listener must drop its keys before the cut ends.
		reader.do("GET a")
		g.isolate(2)
		writer.do("SET a 2")
		if got := received(listener, 2*time.Second); got != "*" {
			t.Errorf("during a cut, the listener received %q, want *", got)
		}
		g.network.HealAll()
		if got := received(listener, 10*time.Second); !strings.Contains(got, "a") {
			t.Errorf("after a cut, the listener received %q, want a", got)
		}

		// One script invalidates more than can be queued.
		long := strings.Repeat("k", 100<<10)
		for i := range 40 {
			reader.do(fmt.Sprint("GET ", long, i))
		}
		g.isolate(2)
		received(listener, 2*time.Second)
		writer.do(`EVAL "for i=0,39 do redis.call('SET',string.rep('k',102400)..i,1) end" 0`)
		time.Sleep(time.Second)
		g.network.HealAll()
		if got := received(listener, 10*time.Second); !strings.HasSuffix(got, "*") {
			t.Errorf("after an overflow, the listener received %d bytes of keys and was not told to drop all", len(got))
		}

		listener.Conn.Close()
		time.Sleep(time.Second)
		if got := reader.do("CLIENT TRACKINGINFO"); !strings.Contains(got, "broken_redirect") {
			t.Errorf("after the listener has left, CLIENT TRACKINGINFO returned %q", got)
		}

		// The reader's node restarts immediately, without the invalidations that it had queued.
		g.await("a healthy cluster", g.healthy)
		listener = listen()
		time.Sleep(time.Second)
		g.crash(1, func() {})
		if got := received(listener, 3*time.Second); got != "*" {
			t.Errorf("after a crash of the reader's node, the listener received %q, want *", got)
		}
	})
}
