package session_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/meta"
)

// withSequencer runs a test on three nodes, of which node 0 orders the messages.
func withSequencer(t *testing.T, test func(*faultyCluster)) {
	synctest.Test(t, func(t *testing.T) {
		g := &faultyCluster{keys: strings.NewReplacer(), order: []int{0, 1, 2}}
		g.virtualNodes = newVirtual(t, 3, "--maxmemory", "32mb")
		g.network.Set(sim.Options{MinDelay: linkDelay})
		g.start()
		defer g.close()
		defer g.kill()
		g.await("a healthy cluster", g.healthy)
		test(g)
	})
}

// payloads returns the next n messages of a subscriber.
func (g *faultyCluster) payloads(s *pipedClient, n int) (payloads []string) {
	g.t.Helper()
	for range n {
		select {
		case r, open := <-s.in:
			if !open {
				g.t.Fatalf("a subscriber was disconnected after %d of %d messages", len(payloads), n)
			}
			payloads = append(payloads, string(r.Elems[2].Str))
		case <-time.After(5 * time.Second):
			g.t.Fatalf("a subscriber received %d of %d messages", len(payloads), n)
		}
	}
	return payloads
}

func TestFailureOfTheSequencerLosesNoMessage(t *testing.T) {
	withSequencer(t, func(g *faultyCluster) {
		remote, local, publisher := g.dial(1), g.dial(2), g.dial(2)
		remote.do("SUBSCRIBE news")
		local.do("SUBSCRIBE news")
		var want []string
		publish := func() {
			for range 20 {
				want = append(want, fmt.Sprint(len(want)))
				publisher.expect("PUBLISH news "+want[len(want)-1], "2")
				time.Sleep(10 * time.Millisecond)
			}
		}

		publish()
		g.network.Cut(virtualID(0), virtualID(1))
		publish()
		time.AfterFunc(linkDelay*3/2, func() { g.network.Crash(virtualID(0)) }) // it has the batch, and has not replied
		publish()
		time.Sleep(5 * time.Second)
		publish()

		for _, s := range []*pipedClient{remote, local} {
			if got := g.payloads(s, len(want)); !slices.Equal(got, want) {
				g.t.Errorf("received %v", got)
			}
		}
	})
}

func TestCrashOfAPublishingNodeKeepsSubscribers(t *testing.T) {
	for _, node := range []int{0, 2} {
		withSequencer(t, func(g *faultyCluster) {
			subscriber, publisher := g.dial(1), g.dial(node)
			subscriber.do("SUBSCRIBE news")
			for range 100 {
				publisher.do("PUBLISH news before")
				time.Sleep(10 * time.Millisecond)
			}
			g.crash(node, func() { time.Sleep(5 * time.Second) })
			g.await("a healthy cluster", g.healthy)
			g.dial(node).do("PUBLISH news after")

			if got := g.payloads(subscriber, 101); got[100] != "after" {
				g.t.Errorf("the last message is %q", got[100])
			}
		})
	}
}

// The other nodes give up on the publisher after about 3 s, and must not skip a message that it acknowledges later.
func TestMessageThatWaitsForACutToHealIsDelivered(t *testing.T) {
	for _, publishAfter := range []time.Duration{0, 2 * time.Second} {
		withSequencer(t, func(g *faultyCluster) {
			subscriber, publisher := g.dial(1), g.dial(2)
			subscriber.do("SUBSCRIBE news")
			g.isolate(2)
			time.Sleep(publishAfter)
			publisher.send("PUBLISH news m")
			time.Sleep(3400*time.Millisecond - publishAfter)
			g.network.HealAll()

			if got := publisher.replies(); got != "1" {
				g.t.Fatalf("PUBLISH returned %q", got)
			}
			g.payloads(subscriber, 1)
		})
	}
}

func TestDirectMessagesDoNotDisturbTheOrder(t *testing.T) {
	withSequencer(t, func(g *faultyCluster) {
		const each = 100
		ordered, direct := g.dialAll("SUBSCRIBE ordered"), g.dialAll("SUBSCRIBE direct")
		g.network.Set(sim.Options{MinDelay: linkDelay / 10, MaxDelay: 3 * linkDelay})
		var publishers sync.WaitGroup
		for node := range 3 {
			for channel, p := range map[string]*pipedClient{"ordered": g.dial(node), "direct": g.dialClusterPort(node)} {
				publishers.Go(func() {
					for n := range each {
						p.do(fmt.Sprintf("PUBLISH %s %d-%03d", channel, node, n))
						time.Sleep(time.Duration(n%7) * 2 * linkDelay)
					}
				})
			}
		}
		publishers.Wait()

		first := g.payloads(ordered[0], 3*each)
		for node, s := range ordered[1:] {
			if !slices.Equal(g.payloads(s, 3*each), first) {
				g.t.Errorf("nodes 0 and %d saw different orders", node+1)
			}
		}
		for node, s := range direct {
			got := g.payloads(s, 3*each)
			slices.SortStableFunc(got, func(a, b string) int { return int(a[0]) - int(b[0]) })
			if !slices.IsSorted(got) || len(slices.Compact(got)) != 3*each {
				g.t.Errorf("node %d received a publisher's messages twice or out of order", node)
			}
		}
	})
}

func TestDirectMessagesDoNotPileUpBehindAStalledSequencer(t *testing.T) {
	withSequencer(t, func(g *faultyCluster) {
		const count, size = 20, 16 << 10 // more than the backlog of 256 KiB
		subscriber, ordered, direct := g.dial(1), g.dial(2), g.dialClusterPort(2)
		subscriber.do("SUBSCRIBE news")
		direct.do("PUBLISH news claimed")
		g.payloads(subscriber, 1)

		g.isolate(0)
		began := time.Now()
		ordered.send("PUBLISH news first")
		time.Sleep(linkDelay)
		for range count {
			direct.do("PUBLISH news " + strings.Repeat("m", size))
		}
		if got := g.payloads(subscriber, 1+count); got[0] != "first" || time.Since(began) > 10*linkDelay {
			g.t.Errorf("the messages took %v, and began with %.10q", time.Since(began), got[0])
		}

		ordered.replies()
		ordered.do("PUBLISH news last")
		if got := g.payloads(subscriber, 1); got[0] != "last" {
			g.t.Errorf("received %.10q again", got[0])
		}
		g.network.HealAll()
	})
}

func TestClusterWithThePreviousProtocolSendsDirectlyAndRefusesSelect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &faultyCluster{keys: strings.NewReplacer(), order: []int{0, 1, 2}}
		g.virtualNodes = newVirtual(t, 3)
		g.network.Set(sim.Options{MinDelay: linkDelay})
		g.adjust = func(_ int, o *Options) {
			o.AdjustCluster = func(o *cluster.Options) { o.Protocol = meta.OldestProtocol }
		}
		g.start()
		defer g.close()
		defer g.kill()
		g.await("a healthy cluster", g.healthy)

		subscribers := g.dialAll("SUBSCRIBE news")
		for node := range 3 {
			g.dial(node).expect(fmt.Sprint("PUBLISH news ", node), "3")
		}
		for node, s := range subscribers {
			if got := g.payloads(s, 3); !slices.Equal(got, []string{"0", "1", "2"}) {
				t.Errorf("node %d received %v", node, got)
			}
		}
		g.dialClusterPort(0).expect("SELECT 1; SELECT 0", "ERR; OK")
	})
}
