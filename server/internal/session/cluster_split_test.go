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

	sdk "github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// splitCluster has three nodes with a replica and a spare node.
type splitCluster struct {
	*faultyCluster
}

// A splitCase prepares clients of one node, and returns the check to run after an attempt. Its keys start with $.
type splitCase func(g *splitCluster, node int) (check func())

func TestClientsCarryOnAcrossSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startSplitCluster(t)
		defer g.close()
		defer g.kill()
		for _, attempt := range []func(){g.abortSplit, g.split} {
			checks := g.prepareCases(openTransactions, blockedCommands, scanCursors, keyMetadata, otherPorts, trackedReads, subscribers, timeouts)
			var clients []*client
			for _, port := range g.ports {
				clients = append(clients, newClient(t, port.Dial()))
			}
			stop := sendPipelines(clients)
			time.Sleep(10 * linkDelay)
			attempt()
			stop()
			for _, check := range checks {
				check()
			}
		}
		oldMessagesAreRefused(g)
		newNodeAdoptsLayout(g)
	})
}

func startSplitCluster(t *testing.T) *splitCluster {
	g := &splitCluster{faultyCluster: &faultyCluster{order: []int{0, 1, 2, 3}, keys: strings.NewReplacer()}}
	// Gathering the leaders would add its own delays to those that the cases measure.
	g.virtualNodes = newVirtual(t, 4, "--partitions", "auto", "--maxmemory", "4gb", "--sentinel-port", "26379", "--notify-keyspace-events", "Kxh",
		"--leaders-follow-traffic", "no")
	g.network.Set(sim.Options{MinDelay: linkDelay})
	g.servers = g.servers[:3]
	g.start()
	g.dial(0).expect("SETRANGE ballast 16999999 x", "17000000") // an unused cluster would split by itself
	g.servers = g.servers[:4]
	g.join(3)
	g.await("a cluster that can split", func() bool { return g.servers[0].Node().CheckSplit(t.Context(), layout.Durable) == nil })
	return g
}

func (g *splitCluster) join(i int) {
	g.startNode(i)
	if err := g.servers[i].Recover(); err != nil {
		g.t.Fatal(err)
	}
	g.await("a healthy cluster", g.healthy)
}

func (g *splitCluster) dialAddr(node int, addr string) *pipedClient {
	return g.dialPort(g.listeners[node].Find(addr))
}

// prepareCases runs every case on every node, each time with new keys. The last case is checked first.
func (g *splitCluster) prepareCases(cases ...splitCase) (checks []func()) {
	for _, prepare := range cases {
		for node := range g.servers {
			g.runs++
			keys := strings.NewReplacer("$$", "$", "$", fmt.Sprintf("r%d:", g.runs))
			g.keys = keys
			check := prepare(g, node)
			checks = append(checks, func() {
				g.keys = keys
				check()
			})
		}
	}
	slices.Reverse(checks)
	return checks
}

func (g *splitCluster) split() {
	began := time.Now()
	g.dial(1).expect(`NODE SPLIT COLOCATE ""`, "OK") // the cases must span partitions
	g.dialAll("DEL ballast")
	if took := time.Since(began); !g.partitioned() || took > 500*time.Millisecond {
		g.t.Errorf("after %v, partitioned is %v", took, g.partitioned())
	}
}

// abortSplit keeps one node from sealing after the others have. Meanwhile, blocked clients leave or are unblocked.
func (g *splitCluster) abortSplit() {
	pass, _ := g.servers[(g.leaderOf("k")+1)%len(g.servers)].Cluster.Shards.Enter()
	defer pass.Leave()
	admin, other, unblocked, early, late, writer := g.dial(1), g.dial(1), g.dial(1), g.dial(1), g.dial(1), g.dial(1)
	id := unblocked.do("CLIENT ID")
	unblocked.send("BLPOP $q 0")
	early.send("BLPOP $q 0")
	reader := g.dial(1)
	reader.send("XREAD BLOCK 0 STREAMS $stream $$")
	admin.send(`NODE SPLIT COLOCATE ""`)
	time.Sleep(200 * time.Millisecond)
	late.send("BLPOP $q 0")
	writer.send("XADD $stream 1-0 f v")
	for _, p := range []*pipedClient{early, late, writer} {
		p.Conn.Close()
	}
	other.expect("PING; CLIENT UNBLOCK "+id+" ERROR", "PONG; 1")
	unblocked.expectReplies("UNBLOCKED")
	if !g.servers[1].SplitPause.Closed() {
		g.t.Error("CLIENT UNBLOCK did not take effect during the pause")
	}
	admin.expectReplies("ERR")
	reader.expectReplies("$stream 1-0 f v")
	other.expect("RPUSH $q job", "1")
	other.expect("LPOP $q", "job")
}

// sendPipelines sends scripts, transactions and pops on each connection, and checks that each runs once and in order.
// After stop is called, each connection sends at least one more pipeline.
func sendPipelines(clients []*client) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	for i, c := range clients {
		c.Do(fmt.Sprint("DEL count", i))
		const script = `EVAL "redis.call('SET', KEYS[2], 1) return redis.call('INCR', KEYS[1])" 2 count$ other$`
		const pipeline = script + ";GET count$;MULTI;INCR count$;RPUSH jobs$ job;EXEC;" + script + ";BLPOP none$ jobs$ 0"
		commands := strings.Split(strings.ReplaceAll(pipeline, "$", fmt.Sprint(i)), ";")
		running.Go(func() {
			for n, last := 0, false; !last; n += 3 {
				last = stopped.Load()
				c.Send(commands...)
				var all protocol.Reply
				for range commands {
					all.Elems = append(all.Elems, c.Reply())
				}
				if want := fmt.Sprintf("%d %d OK QUEUED QUEUED %d 1 %d jobs%d job", n+1, n+1, n+2, n+3, i); flatten(all) != want {
					c.T.Errorf("got %s, want %s", protocol.Format(all), want)
					return
				}
			}
		})
	}
	return func() {
		stopped.Store(true)
		running.Wait()
	}
}

// TestSplitAfterSlowScript needs real time for the script, and uses sockets to cover the event loops and the SDK.
func TestSplitAfterSlowScript(t *testing.T) {
	v := newVirtual(t, 2, "--partitions", "auto", "--maxmemory", "4gb", "--cluster-write-timeout", "30")
	v.adjust = func(_ int, o *Options) { o.Listen = nil }
	v.start()
	defer v.shutDown()
	defer (&faultyCluster{virtualNodes: v}).kill()
	admin, slow, worker := v.clients[0], dial(t, v.servers[0]), dial(t, v.servers[1])
	setThreshold := func(ms string) {
		admin.Expect("CONFIG SET busy-reply-threshold "+ms, "OK")
		servertest.Eventually(t, "the new threshold", func() bool {
			return flatten(v.clients[1].Do("CONFIG GET busy-reply-threshold")) == "busy-reply-threshold "+ms
		})
	}
	worker.Send("BLPOP a b 0")
	servertest.Eventually(t, "a blocked worker", func() bool { return v.servers[1].Blocked.Load() == 1 })
	v.clients[1].Expect("SET a:behind 1", "OK")
	setThreshold("10")
	slow.Send(`EVAL "while true do end" 1 a`)
	servertest.Eventually(t, "a busy script", func() bool { return flatten(admin.Do("INCR n")) == "BUSY" })
	servertest.Eventually(t, "an attempt that the script aborts", func() bool {
		return strings.Contains(fmt.Sprint(v.servers[0].Node().Split(t.Context(), layout.Durable)), "still running")
	})
	servertest.Eventually(t, "the end of the pause", func() bool { return flatten(v.clients[1].Do("INCR n")) == "BUSY" })
	admin.Expect("SCRIPT KILL", "OK")
	slow.Reply()
	setThreshold("60000")

	user, err := sdk.Dial(t.Context(), "redis://"+v.servers[1].Addr(), sdk.WithNearCache(1<<20, time.Hour), sdk.WithTimeouts(servertest.SureToCome, servertest.SureToCome))
	if err != nil {
		t.Fatal(err)
	}
	defer user.Close()
	cache := sdk.NewCache(user, "near", sdk.JSON[string](), sdk.Policy{TTL: time.Hour, Near: true})
	awaitNear := func(want string) {
		servertest.Eventually(t, want+" in the near cache", func() bool {
			got, meta, err := cache.GetOrLoad(t.Context(), "id", func(context.Context) (sdk.Loaded[string], error) {
				return sdk.Loaded[string]{Value: want}, nil
			})
			return err == nil && got == want && meta.Source == sdk.FromNear
		})
	}
	awaitNear("old")
	stop := sendPipelines([]*client{slow, v.clients[1]})
	defer stop()
	servertest.Eventually(t, "the split", func() bool { return admin.Text("NODE SPLIT") == "OK" || admin.Info("cluster_partitions") == "16" })
	admin.Expect("INVALIDATE "+flatten(admin.Do("KEYS *near*")), "(integer) 1", "RPUSH b job", "(integer) 1")
	awaitNear("new")
	if got := flatten(worker.Reply()); got != "b job" {
		t.Errorf("the worker got %q", got)
	}
}
