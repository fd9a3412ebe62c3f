package session_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

func TestSubscribersGetEveryMessageOrAreDisconnected(t *testing.T) {
	for _, c := range []struct {
		nodes                   int
		partitions, strictOrder string
	}{{3, "auto", "yes"}, {3, "auto", "no"}, {3, "16", "no"}, {6, "auto", "no"}, {6, "16", "no"}, {6, "16", "yes"}} {
		t.Run(fmt.Sprint(c.nodes, " nodes, partitions ", c.partitions, ", strict-order ", c.strictOrder), func(t *testing.T) {
			if c.nodes > 3 || c.strictOrder == "no" {
				suite.Long(t)
			}
			synctest.Test(t, func(t *testing.T) {
				g := &faultyCluster{keys: strings.NewReplacer()}
				g.virtualNodes = newVirtual(t, c.nodes, "--partitions", c.partitions, "--cluster-write-timeout", "2", "--strict-order", c.strictOrder,
					"--notify-keyspace-events", "E$", "--maxmemory", "256mb", "--leaders-follow-traffic", "no")
				g.network.Set(sim.Options{MinDelay: linkDelay})
				g.adjust = func(_ int, o *Options) {
					o.AdjustCluster = func(o *cluster.Options) { o.DrainTimeout = 5 * time.Second }
				}
				g.start()
				defer g.close()
				defer g.kill()
				for _, part := range []func(*faultyCluster){
					confirmedSubscriptionsAreCounted, pipelinedSubscriptionsShareAWait, briefFaultsAreBridged, deposedLeaderLeavesNoGap, overflowClosesAffectedSubscribers,
					restartKeepsSubscribers, stopDeliversExpiryEvents, longCutClosesSubscribers, cutOffNodeStopsPublishing,
					idleCrashKeepsSubscribers, scriptClaimsBeforeItCommits, crashClosesSubscribers, witnessesRevealAGap, removalKeepsSubscribers,
				} {
					g.await("a healthy cluster", g.healthy)
					g.order = nil
					for i := range c.nodes {
						g.order = append(g.order, (g.leaderOf("0")+i)%c.nodes)
					}
					part(g)
					for _, p := range g.conns {
						p.Conn.Close()
					}
				}
			})
		})
	}
}

// messageRoutes publish the payload {0}#, by channel.
var messageRoutes = map[string]string{
	"plain":              "PUBLISH plain {0}#",
	"script":             `EVAL "redis.call('INCR',KEYS[1])redis.call('PUBLISH','script',KEYS[1])" 1 {0}#`,
	"across":             "MULTI; INCR {0}n; INCR {1}n; INCR {2}n; PUBLISH across {0}#; EXEC",
	"__keyevent@0__:set": "SET {0}# v",
}

// publishDuring uses all routes on the node order[from] during a fault, with subscribers on order[to]. A subscriber
// must receive each acknowledged message once, or be disconnected. Those of the channels in stay must remain connected.
func (g *faultyCluster) publishDuring(what string, from, to int, fault func(), stay ...string) {
	var running sync.WaitGroup
	var over atomic.Bool
	var checks []func()
	for channel, route := range messageRoutes {
		subscriber, publisher := g.dial(to), g.dial(from)
		subscriber.do("SUBSCRIBE " + channel)
		received, closed := map[string]int{}, make(chan struct{})
		go func() {
			defer close(closed)
			for r := range subscriber.in {
				received[string(r.Elems[2].Str)]++
			}
		}()
		var acknowledged []string
		running.Go(func() {
			for n := 0; !over.Load(); n++ {
				id := fmt.Sprint(channel, n)
				publisher.send(strings.ReplaceAll(route, "#", id))
				failed := false
				for ; publisher.unread > 0; publisher.unread-- {
					r, open := <-publisher.in
					if !open {
						return
					}
					failed = r.Kind == protocol.ErrorKind
				}
				if !failed {
					acknowledged = append(acknowledged, "{0}"+id)
				}
				if failed || channel == "plain" || n > 30 { // at first, a write is always in flight
					time.Sleep(50 * time.Millisecond)
				}
			}
		})
		checks = append(checks, func() {
			select {
			case <-closed:
				if slices.Contains(stay, channel) {
					g.t.Errorf("%s: the subscriber of %s was disconnected", what, channel)
				}
				return
			default:
			}
			subscriber.Conn.Close()
			<-closed
			for _, id := range acknowledged {
				if received[id] != 1 {
					g.t.Errorf("%s: a connected subscriber received %s %d times", what, id, received[id])
					return
				}
			}
		})
	}
	time.Sleep(50*time.Millisecond + linkDelay/2)
	fault()
	time.Sleep(100 * time.Millisecond)
	over.Store(true)
	running.Wait()
	time.Sleep(4 * time.Second)
	for _, check := range checks {
		check()
	}
}

// cutFor returns a fault that separates the node order[i] from all others.
func (g *faultyCluster) cutFor(i int, d time.Duration) func() {
	return func() {
		for _, other := range g.order {
			if other != g.order[i] {
				g.network.Cut(virtualID(g.order[i]), virtualID(other))
				g.network.Cut(virtualID(other), virtualID(g.order[i]))
			}
		}
		time.Sleep(d)
		g.network.HealAll()
	}
}

func confirmedSubscriptionsAreCounted(g *faultyCluster) {
	s, other := g.dial(1), g.dial(2)
	for _, step := range [][3]string{
		{"SUBSCRIBE a", "PUBSUB NUMSUB a; PUBSUB CHANNELS", "a 1; a"},
		{"PSUBSCRIBE p*", "PUBSUB NUMPAT", "1"},
		{"SSUBSCRIBE a", "PUBSUB SHARDNUMSUB a", "a 1"},
		{"UNSUBSCRIBE", "PUBLISH a m", "0"},
		{"PUNSUBSCRIBE; SUNSUBSCRIBE", "PUBSUB NUMPAT; SPUBLISH a m", "0; 0"},
		{"MULTI; SUBSCRIBE a; EXEC", "PUBSUB NUMSUB a", "a 1"},
	} {
		began := time.Now()
		if s.do(step[0]); time.Since(began) > 10*linkDelay {
			g.t.Errorf("%s took %v", step[0], time.Since(began))
		}
		other.expect(step[1], step[2])
	}
	g.isolate(1)
	s.send("SUBSCRIBE b")
	time.Sleep(1500 * time.Millisecond)
	other.expect("PUBSUB NUMSUB a", "a 1")
	publisher := g.dial(1)
	publisher.send("PUBLISH b m")
	g.network.HealAll()
	if got := publisher.replies(); got != "1" {
		g.t.Errorf("PUBLISH returned %q after a brief cut", got)
	}
	if got := s.replies(); got != "subscribe b 2" {
		g.t.Errorf("got %q before the confirmation", got)
	}
	other.expect("PUBSUB NUMSUB a b", "a 1 b 1")
	s.expectPush("message b m", time.Second)
}

func pipelinedSubscriptionsShareAWait(g *faultyCluster) {
	const count = 200
	s, other := g.dial(1), g.dial(2)
	for _, verb := range []string{"subscribe", "unsubscribe"} {
		var commands, want []string
		for i := range count {
			left := i + 1
			if verb == "unsubscribe" {
				left = count - left
			}
			commands, want = append(commands, fmt.Sprint(verb, " c", i)), append(want, fmt.Sprint(verb, " c", i, " ", left))
		}

		began := time.Now()
		s.expect(strings.Join(commands, "; "), strings.Join(want, "; "))
		if took := time.Since(began); took > count/4*linkDelay {
			g.t.Errorf("%d calls of %s took %v", count, verb, took)
		}
		other.expect("PUBSUB NUMSUB c199", map[string]string{"subscribe": "c199 1", "unsubscribe": "c199 0"}[verb])
	}

	// Other commands and refusals keep their places.
	got := s.do("SUBSCRIBE a; UNSUBSCRIBE a; UNSUBSCRIBE a; SUBSCRIBE b; SUBSCRIBE; UNSUBSCRIBE b; PING")
	before, after := "subscribe a 1; unsubscribe a 0; unsubscribe a 0; subscribe b 1; ", "; unsubscribe b 0; PONG"
	if !strings.HasPrefix(got, before) || !strings.HasSuffix(got, after) {
		g.t.Errorf("a mixed pipeline returned %q", got)
	}
}

func briefFaultsAreBridged(g *faultyCluster) {
	g.publishDuring("reset", 0, 1, g.network.ResetConnections, "plain", "script")
	for _, d := range []time.Duration{300 * time.Millisecond, 1500 * time.Millisecond} {
		g.publishDuring(fmt.Sprint("cut of ", d), 0, 1, g.cutFor(1, d), "plain")
	}
}

func deposedLeaderLeavesNoGap(g *faultyCluster) {
	g.publishDuring("deposed leader", 1, 2, func() {
		for _, other := range g.order[1:] { // its entries arrive, but their acknowledgments do not
			g.network.Cut(virtualID(other), virtualID(g.order[0]))
		}
		time.Sleep(1500 * time.Millisecond)
		g.network.HealAll()
	}, "plain")
}

func overflowClosesAffectedSubscribers(g *faultyCluster) {
	// On the cluster port, only an overflow disconnects a subscriber.
	port := g.listeners[g.order[1]].Find(g.servers[g.order[1]].AddrCluster())
	publisher, busy, pattern, quiet := g.dialClusterPort(0), g.dialPort(port), g.dialPort(port), g.dialPort(port)
	busy.do("SUBSCRIBE busy")
	pattern.do("PSUBSCRIBE b*")
	quiet.do("SUBSCRIBE quiet")
	publisher.do("PUBLISH busy m") // claims the channel
	busy.expectPush("message busy m", time.Second)
	pattern.expectPush("pmessage b* busy m", time.Second)
	go g.cutFor(0, 4*time.Second)()
	time.Sleep(time.Second)
	began := time.Now()
	for range 80 {
		publisher.do("PUBLISH busy " + strings.Repeat("m", 32<<10))
	}
	if took := time.Since(began); took > 0 {
		g.t.Errorf("the publisher waited %v for an unreachable node", took)
	}
	g.await("the affected subscribers to be closed", func() bool { return busy.closed() && pattern.closed() })
	g.await("the end of the isolation", func() bool { return !g.servers[g.order[0]].Isolation.Active() })
	g.dial(0).do("PUBLISH quiet m")
	quiet.expectPush("message quiet m", time.Second)
}

// restartLeader stops the node order[0] and starts it again after a pause.
func (g *faultyCluster) restartLeader(pause time.Duration) {
	g.servers[g.order[0]].Close(context.Background()) //nolint:errcheck // it may have crashed
	time.Sleep(pause)
	g.startNode(g.order[0])
	if err := g.servers[g.order[0]].Recover(); err != nil {
		g.t.Fatal(err)
	}
}

func restartKeepsSubscribers(g *faultyCluster) {
	g.publishDuring("restart", 1, 2, func() {
		g.restartLeader(4020 * time.Millisecond)
		s := g.dial(0)
		s.expect("PUBSUB NUMSUB plain", "plain 1")
		s.await("SUBSCRIBE new", "subscribe new 1")
		g.dial(1).expect("PUBLISH new m", "1")
		s.expectPush("message new m", time.Second)
	}, "plain", "script", "across")
}

func stopDeliversExpiryEvents(g *faultyCluster) {
	const keys = 20000
	g.configure("notify-keyspace-events", "xE")
	defer g.configure("notify-keyspace-events", "$E")
	s, writer, due := g.dial(1), g.dial(0), time.Now().Add(5*time.Second)
	s.do("SUBSCRIBE __keyevent@0__:expired")
	writer.do(fmt.Sprintf(`EVAL "for i=1,%d do redis.call('SET',KEYS[1]..i,1,'PXAT',ARGV[1]) end" 1 {0}timer %d`, keys, due.UnixMilli()))

	<-s.in
	var received atomic.Int64
	received.Add(1)
	go func() {
		for range s.in {
			received.Add(1)
		}
	}()
	g.restartLeader(time.Second)
	if got := received.Load(); got != keys {
		g.t.Errorf("received %d of %d expiry events", got, keys)
	}
}

func longCutClosesSubscribers(g *faultyCluster) {
	subscribers := g.dialAll("SUBSCRIBE idle")
	late := g.dial(0)
	time.AfterFunc(time.Second, func() { late.client.Send("SUBSCRIBE late") })
	g.cutFor(1, 3600*time.Millisecond)()
	late.expectPush("subscribe late 1", linkDelay)
	for i, s := range subscribers {
		if closed := s.closed(); closed != (i == 1) {
			g.t.Errorf("node 1 was cut off; the subscriber on node %d is disconnected: %t", i, closed)
		}
	}
	time.Sleep(3 * time.Second)
}

// crash stops the node order[i] without warning, and starts it again after a pause.
func (g *faultyCluster) crash(i int, pause func()) {
	node := g.order[i]
	g.network.Crash(virtualID(node))
	g.servers[node].Node().Close()
	g.servers[node].Close(context.Background()) //nolint:errcheck // it has crashed
	pause()
	g.startNode(node)
	if err := g.servers[node].Recover(); err != nil {
		g.t.Fatal(err)
	}
}

// subscriber returns a connection to the node order[i] that has run a command and discards its messages.
func (g *faultyCluster) subscriber(i int, command string) (closed *atomic.Bool) {
	s := g.dial(i)
	s.do(command)
	closed = new(atomic.Bool)
	go func() {
		for range s.in {
		}
		closed.Store(true)
	}()
	return closed
}

func cutOffNodeStopsPublishing(g *faultyCluster) {
	first, publisher := g.subscriber(0, "SUBSCRIBE busy"), g.dialClusterPort(1) // it does not wait for other nodes
	publisher.do("PUBLISH busy m")
	g.isolate(1)
	publisher.expect("PUBLISH busy m", "0")
	time.Sleep(4 * time.Second)
	if !first.Load() {
		g.t.Error("a subscriber that has missed a message is still connected")
	}

	// The resend must not disconnect the second subscriber, and nothing may be owed to it.
	second, late := g.subscriber(0, "SUBSCRIBE busy"), g.dial(1)
	late.client.Send("PUBLISH busy m")
	time.Sleep(8 * time.Second)
	if r, open := <-late.in; open && r.Kind != protocol.ErrorKind {
		g.t.Error("a node that was given up has acknowledged a message")
	}
	g.network.HealAll()
	time.Sleep(4 * time.Second)
	if second.Load() {
		g.t.Error("one cut has disconnected a subscriber twice")
	}
}

func idleCrashKeepsSubscribers(g *faultyCluster) {
	for _, pause := range []time.Duration{0, 5 * time.Second} {
		channel, pattern := g.subscriber(1, "SUBSCRIBE news"), g.subscriber(1, "PSUBSCRIBE n*")
		g.dial(2).do("PUBLISH news m")
		time.Sleep(3 * time.Second)

		g.crash(2, func() { time.Sleep(pause) })
		g.await("a healthy cluster", g.healthy)
		time.Sleep(time.Second)
		if channel.Load() || pattern.Load() {
			g.t.Errorf("a node that owed nothing was down for %v, and subscribers were disconnected", pause)
		}
	}
}

// scriptClaimsBeforeItCommits compares a script in an idle channel with one in a claimed channel. The first must reach
// the followers a round trip later, or a crash could keep its effects and lose its claim.
func scriptClaimsBeforeItCommits(g *faultyCluster) {
	time.Sleep(3 * time.Second) // earlier claims are released
	c := g.dial(0)
	run := func() time.Duration {
		began := time.Now()
		c.do(`EVAL "redis.call('SET',KEYS[1],1) redis.call('PUBLISH','seldom','m')" 1 {0}k`)
		return time.Since(began)
	}

	if idle, claimed := run(), run(); idle < claimed+linkDelay {
		g.t.Errorf("a script took %v in an idle channel and %v in a claimed one", idle, claimed)
	}
}

func crashClosesSubscribers(g *faultyCluster) {
	idle, script := g.subscriber(1, "SUBSCRIBE idle"), g.subscriber(1, "SUBSCRIBE script")
	var second *atomic.Bool
	g.publishDuring("crash", 1, 2, func() {
		g.crash(0, func() {
			time.Sleep(4 * time.Second)
			second = g.subscriber(1, "SUBSCRIBE script")
		})
	}, "plain")

	if idle.Load() || !script.Load() || second.Load() {
		g.t.Errorf("disconnected: of an idle channel %t, of the leader's channel %t, after resubscribing %t", idle.Load(), script.Load(), second.Load())
	}
}

// witnessesRevealAGap crashes a publisher whose claim has not reached the subscriber's node, with and without a release.
func witnessesRevealAGap(g *faultyCluster) {
	for _, idle := range []time.Duration{0, 2400 * time.Millisecond} {
		closed, publisher := g.subscriber(1, "SUBSCRIBE rare"), g.dial(2)
		g.isolate(1)
		publisher.do("PUBLISH rare m")
		time.Sleep(idle)
		g.crash(2, g.network.HealAll)

		g.await("the subscriber to be disconnected", closed.Load)
		g.await("a healthy cluster", g.healthy)
	}
}

func removalKeepsSubscribers(g *faultyCluster) {
	if len(g.servers) == 3 {
		return
	}
	s, id := g.dial(1), virtualID(g.order[0])
	s.do("SUBSCRIBE idle")
	g.dial(1).expect("NODE REMOVE "+id, "OK")
	g.await("the removal", func() bool {
		_, member := g.servers[g.order[1]].Node().Topology().Node(id)
		return !member
	})
	time.Sleep(5 * time.Second)
	g.servers[g.order[0]].Close(context.Background()) //nolint:errcheck // close reports it
	if time.Sleep(5 * time.Second); s.closed() {
		g.t.Error("the removal of another node has disconnected a subscriber")
	}
}
