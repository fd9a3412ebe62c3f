package session_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
	"github.com/cachedserver/cached/internal/test/virtual"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/internal/servertest"
)

// TestGuaranteesInVirtualTime covers the guarantees of docs/develop/consistency.md and docs/develop/pubsub.md that
// need faults or exact timing. TestReadLeases covers the others.
func TestGuaranteesInVirtualTime(t *testing.T) {
	if servertest.UnderRace {
		t.Skip("too slow under the race detector")
	}
	for _, partitions := range []string{"1", "16"} {
		t.Run(partitions+" partitions", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startFaultyCluster(t, 3, partitions)
				defer g.close()
				defer g.kill()
				for _, part := range []func(*faultyCluster){
					staleReadsSeeOwnWrites, prefixesSetTheLevel, undeclaredReadsAreInvalidated, redirectsFollowReplies,
					writesHoldNoPushes, expiredKeysStayExpired, followersReportReads, leaderBecomesUnreachable,
					blockedClientsKeepTheirOrder, unreachableClientsLoseTheirTurn, remoteNamesUseMemory,
					strictWritesAreAtomic, strictReadsSeeOneInstant, failedGuardsAbort, powerFails, clocksStep, quorumIsLost,
				} {
					g.prepare()
					part(g)
				}
				cautiousSettingsApply(g)
			})
		})
	}
	t.Run("5 nodes", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			g := startFaultyCluster(t, 5, "16")
			defer g.close()
			defer g.kill()
			otherPartitionsKeepWorking(g)
		})
	})
}

// linkDelay is the one-way latency between the nodes of a faultyCluster.
const linkDelay = time.Millisecond

// faultyCluster is a set of durable nodes with simulated links, disks and clocks. In commands and replies, $a, $b and
// $c are new keys in each part of the test. Different nodes lead them if possible.
type faultyCluster struct {
	*virtualNodes
	disks   []*simdisk.Disk
	offsets []atomic.Int64 // of the system clocks
	boots   int

	runs  int
	keys  *strings.Replacer
	order []int // the nodes, starting with the leader of $a
	conns []*pipedClient
}

func startFaultyCluster(t *testing.T, nodes int, partitions string, args ...string) *faultyCluster {
	g := &faultyCluster{offsets: make([]atomic.Int64, nodes)}
	for range nodes {
		g.disks = append(g.disks, simdisk.New())
	}
	g.virtualNodes = newVirtual(t, nodes, "--partitions", partitions, "--appendonly", "yes", "--appendfsync", "always", "--leaders-follow-traffic", "no",
		"--cluster-write-timeout", "2") // the tests measure outages against it
	g.args = append(g.args, args...)
	g.network.Set(sim.Options{MinDelay: linkDelay})
	g.adjust = func(i int, o *Options) {
		o.WallClock = func() time.Time { return time.Now().Add(time.Duration(g.offsets[i].Load())) }
		o.AdjustCluster = func(o *cluster.Options) { o.LogFS, o.BootID = g.disks[i], fmt.Sprint("boot ", g.boots) }
	}
	g.start()
	return g
}

func (g *faultyCluster) await(what string, ok func() bool) {
	g.t.Helper()
	for end := time.Now().Add(2 * time.Minute); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			g.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (g *faultyCluster) leaderOf(key string) int {
	t := g.servers[0].Node().Topology()
	leader := t.Partitions[t.Layout().Durable().OfSlot(int(protocol.Slot([]byte(key))))].Leader
	return slices.IndexFunc(g.servers, func(srv *Server) bool { return srv.Node().ID() == leader })
}

// prepare heals the cluster, chooses new keys, sets them to "old", and acquires read leases. It needs three nodes.
func (g *faultyCluster) prepare() {
	for _, p := range g.conns {
		p.Conn.Close()
	}
	g.conns = nil
	g.network.HealAll()
	g.await("a healthy cluster", g.healthy)
	g.runs++
	first := g.leaderOf("0")
	g.order = []int{first, (first + 1) % 3, (first + 2) % 3}
	var pairs []string
	for i, name := range []string{"a", "b", "c"} {
		tag := 0
		for tag < 200 && g.leaderOf(fmt.Sprint(tag)) != g.order[i] {
			tag++
		}
		pairs = append(pairs, "$"+name, fmt.Sprintf("{%d}%s%d:", tag, name, g.runs))
	}
	g.keys = strings.NewReplacer(pairs...)
	g.dial(0).await("MSET $a old $b old $c old", "OK")
	g.await("all replicas to have the keys", g.replicasAgree)
	g.acquireLeases()
}

// acquireLeases reads until all nodes serve linearizable reads without a round trip.
func (g *faultyCluster) acquireLeases() {
	conns := g.dialAll("PING")
	g.await("read leases", func() bool {
		began := time.Now()
		for _, p := range conns {
			p.do(strings.Repeat("GET $a-; GET $b-; GET $c-;", 20))
		}
		return time.Since(began) < linkDelay
	})
}

func (g *faultyCluster) configure(name, value string) {
	g.dial(0).await("CONFIG SET "+name+" "+value, "OK")
	for _, p := range g.dialAll("PING") {
		p.await("CONFIG GET "+name, name+" "+value)
	}
}

// kill stops all nodes without a handover, which could wait forever for a quorum.
func (g *faultyCluster) kill() {
	for _, srv := range g.servers {
		srv.Node().Close()
	}
}

// isolate cuts all links of a node. As in dial, i is an index into order.
func (g *faultyCluster) isolate(i int) { g.network.Pause(virtualID(g.order[i])) }

// pipedClient sends pipelines, in which semicolons separate the commands. It reads in the background, because
// its connection has no buffer.
type pipedClient struct {
	*client
	g      *faultyCluster
	in     chan protocol.Reply
	unread int
	pushes []string // received since the last reply
}

// dial connects to the node order[i].
func (g *faultyCluster) dial(i int) *pipedClient { return g.dialPort(g.ports[g.order[i]]) }

func (g *faultyCluster) dialPort(port *virtual.Listener) *pipedClient {
	p := &pipedClient{client: newClient(g.t, port.Dial()), g: g, in: make(chan protocol.Reply, 1024)}
	go func() {
		defer close(p.in)
		for r, err := p.Dec.Read(); err == nil; r, err = p.Dec.Read() {
			p.in <- r
		}
	}()
	g.conns = append(g.conns, p)
	return p
}

// preciseErrors makes a connection get CLUSTERDOWN and UNKNOWNOUTCOME untranslated, as the Go SDK does.
const preciseErrors = "CLIENT SETINFO LIB-NAME cached-go"

func (g *faultyCluster) dialAll(setup string) (conns []*pipedClient) {
	for i := range g.order {
		conns = append(conns, g.dial(i))
		conns[i].do(setup)
	}
	return conns
}

// flatten returns the strings and numbers of a reply, the code of an error, or "-" for null.
func flatten(r protocol.Reply) string {
	var words []string
	for _, e := range r.Elems {
		words = append(words, flatten(e))
	}
	switch {
	case len(words) > 0:
		return strings.Join(words, " ")
	case r.Kind == protocol.IntKind:
		return fmt.Sprint(r.Int)
	case r.Kind == protocol.ErrorKind:
		return strings.Fields(string(r.Str))[0]
	case len(r.Str) == 0:
		return "-"
	}
	return string(r.Str)
}

func (p *pipedClient) send(commands string) {
	lines := strings.Split(strings.TrimSuffix(p.g.keys.Replace(commands), ";"), ";")
	p.unread += len(lines)
	p.client.Send(lines...)
}

// replies returns the outstanding replies, separated by semicolons.
func (p *pipedClient) replies() string {
	p.T.Helper()
	var replies []string
	for p.unread > 0 {
		select {
		case r := <-p.in:
			if r.Kind != protocol.PushKind {
				replies, p.unread, p.pushes = append(replies, flatten(r)), p.unread-1, nil
			}
		case <-time.After(time.Minute):
			p.T.Fatalf("no reply after %q", replies)
		}
	}
	return strings.Join(replies, "; ")
}

func (p *pipedClient) do(commands string) string {
	p.T.Helper()
	p.send(commands)
	return p.replies()
}

func (p *pipedClient) expect(commands, want string) {
	p.T.Helper()
	if got := p.do(commands); got != p.g.keys.Replace(want) {
		p.T.Errorf("%s: got %q, want %q", commands, got, want)
	}
}

func (p *pipedClient) await(commands, want string) {
	p.T.Helper()
	p.g.await(commands+" to return "+want, func() bool { return p.do(commands) == p.g.keys.Replace(want) })
}

// expectPush checks that a push or message follows the last reply within the timeout, and before the next reply.
func (p *pipedClient) expectPush(want string, timeout time.Duration) {
	p.T.Helper()
	for late := time.After(timeout); !slices.Contains(p.pushes, p.g.keys.Replace(want)); {
		select {
		case r, open := <-p.in:
			if !open || p.unread > 0 && r.Kind != protocol.PushKind {
				p.T.Fatalf("got %q before %q", flatten(r), want)
			}
			p.pushes = append(p.pushes, flatten(r))
		case <-late:
			p.T.Errorf("got %q within %v, want %q", p.pushes, timeout, want)
			return
		}
	}
}
