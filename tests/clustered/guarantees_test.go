package clustered

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// leasedCluster is a cluster whose followers hold read leases. In commands and expected replies,
// $a, $b and $c are key prefixes that nodes 0, 1 and 2 lead. They are different in every run.
type leasedCluster struct {
	*testcluster.InProcess
	t    *testing.T
	tags []string
	runs int
}

// checkGuarantees tests the guarantees of docs/develop/consistency.md and docs/develop/pubsub.md, and stops a node.
func checkGuarantees(t *testing.T, c *testcluster.InProcess, tags ...string) {
	g := &leasedCluster{InProcess: c, t: t, tags: tags}
	g.configure("read-leases", "yes")
	defer g.demandLeases()()
	g.run("ReadsSeeAcknowledgedWrites", readsSeeAcknowledgedWrites)
	g.run("PipelinesKeepTheOrderOfAKey", pipelinesKeepTheOrderOfAKey)
	g.run("RefusedWritesHaveNoEffect", refusedWritesHaveNoEffect)
	g.run("HandOffsFollowEarlierWrites", handOffsFollowEarlierWrites)
	g.run("TransactionsAreIsolated", transactionsAreIsolated)
	g.run("BlockedClientsTakeOneElementEach", blockedClientsTakeOneElementEach)
	g.run("LevelsLimitStaleness", levelsLimitStaleness)
	g.run("InvalidationsFollowReplies", invalidationsFollowReplies)
	g.run("LibraryCachesConverge", libraryCachesConverge)
	g.run("MessagesKeepTheConnectionsOrder", messagesKeepTheConnectionsOrder)
	g.run("MessagesFollowTheCommit", messagesFollowTheCommit)
	g.run("KeyEventsArriveOnce", keyEventsArriveOnce)
	g.run("SubscribersAreCounted", subscribersAreCounted)
	g.run("StrictPipelinesAreOrderedAndAtomic", strictPipelinesAreOrderedAndAtomic)
	g.run("StrictMessagesHaveOneOrder", strictMessagesHaveOneOrder)

	// These guarantees remain for a user who gives up strictness.
	g.configure("strict-keys", "other:")
	g.configure("strict-order", "no")
	g.run("RelaxedPipelinesKeepTheOrderOfAKey", pipelinesKeepTheOrderOfAKey)
	g.run("RelaxedHandOffsFollowEarlierWrites", handOffsFollowEarlierWrites)
	g.run("RelaxedTransactionsAreIsolated", transactionsAreIsolated)
	g.run("RelaxedMessagesKeepTheConnectionsOrder", messagesKeepTheConnectionsOrder)
	g.configure("strict-keys", "*")
	g.configure("strict-order", "yes")
	c.Run("NodeFails", func(t *testing.T, _ *testcluster.InProcess) {
		g.t = t
		g.underLeases(func(*leasedCluster) {})
		nodeFails(g)
	})
}

// demandLeases reads on every node in the background, so that reads outnumber the writes of the tests.
func (g *leasedCluster) demandLeases() (stop func()) {
	var readers sync.WaitGroup
	conns, reads := g.dialAll(), strings.Repeat(g.expand("GET $a\r\nGET $b\r\nGET $c\r\n"), 40)
	for _, p := range conns {
		readers.Go(func() {
			for err := error(nil); err == nil; time.Sleep(20 * time.Millisecond) {
				_, err = io.WriteString(p.Conn, reads)
				for n := strings.Count(reads, "\n"); n > 0 && err == nil; n-- {
					_, err = p.In.Read()
				}
			}
		})
	}
	return func() {
		for _, p := range conns {
			p.Conn.Close()
		}
		readers.Wait()
	}
}

func (g *leasedCluster) run(name string, test func(*leasedCluster)) {
	parent := g.t
	g.Run(name, func(t *testing.T, _ *testcluster.InProcess) {
		g.t = t
		g.underLeases(test)
	})
	g.t = parent
}

// underLeases runs test once every follower holds read leases. Every follower must then serve reads under them.
func (g *leasedCluster) underLeases(test func(*leasedCluster)) {
	g.runs++
	conns := g.dialAll()
	await := func(metric string, above []int) {
		g.Await(metric+" on every follower", func() bool {
			for i, p := range conns {
				follows := slices.ContainsFunc(g.tags, func(tag string) bool { return g.Leader(tag) != i })
				if follows && p.info("cluster", metric) <= above[i] {
					return false
				}
			}
			return true
		})
	}
	served := make([]int, len(conns))
	await("cached_cluster_read_leases", served)
	for i, p := range conns {
		served[i] = p.info("cluster", "cached_cluster_lease_reads_total")
	}
	test(g)
	await("cached_cluster_lease_reads_total", served)
}

func (g *leasedCluster) expand(text string) string {
	run := fmt.Sprint(g.runs, ":")
	return strings.NewReplacer("$a", g.tags[0]+run, "$b", g.tags[1]+run, "$c", g.tags[2]+run).Replace(text)
}

func (g *leasedCluster) configure(name, value string) {
	conns := g.dialAll()
	conns[0].expect("CONFIG SET "+name+" "+value, "OK")
	want := conns[0].do("CONFIG GET " + name)[0]
	for _, p := range conns {
		p.await("CONFIG GET "+name, want)
	}
}

// pipe is a connection that sends pipelines. Semicolons separate commands, and also expected replies.
type pipe struct {
	*harness.Wire
	g      *leasedCluster
	unread int
	log    []string // all replies and pushes, in order of arrival
}

func (g *leasedCluster) dial(addr string) *pipe {
	return &pipe{Wire: harness.DialWire(g.t, addr), g: g}
}

// dialAll connects to every node and runs the setup commands.
func (g *leasedCluster) dialAll(setup ...string) (conns []*pipe) {
	for _, n := range g.Nodes {
		p := g.dial(n.Addr())
		for _, commands := range setup {
			p.do(commands)
		}
		conns = append(conns, p)
	}
	return conns
}

func (p *pipe) send(commands string) {
	var out protocol.Writer
	for line := range strings.SplitSeq(strings.TrimSuffix(p.g.expand(commands), ";"), ";") {
		out.Command(strings.Fields(line)...)
		p.unread++
	}
	if _, err := p.Conn.Write(out.Drain()); err != nil {
		p.g.t.Fatal(err)
	}
}

// flatReply returns the strings and numbers of a reply, separated by spaces. An empty or null value is "-".
func flatReply(r protocol.Reply) string {
	var words []string
	for _, e := range r.Elems {
		words = append(words, flatReply(e))
	}
	switch {
	case len(words) > 0:
		return strings.Join(words, " ")
	case r.Kind == protocol.IntKind:
		return fmt.Sprint(r.Int)
	case len(r.Str) == 0:
		return "-"
	}
	return string(r.Str)
}

func (p *pipe) read() protocol.Reply {
	p.g.t.Helper()
	p.Conn.SetReadDeadline(time.Now().Add(testcluster.Timeout))
	r, err := p.In.Read()
	if err != nil {
		p.g.t.Fatal(err)
	}
	p.log = append(p.log, flatReply(r))
	return r
}

// replies reads all outstanding replies. An error reply fails the test.
func (p *pipe) replies() (replies []string) {
	p.g.t.Helper()
	for p.unread > 0 {
		if r := p.read(); r.Kind == protocol.ErrorKind {
			p.g.t.Fatalf("after %q: %s", replies, r.Str)
		} else if r.Kind != protocol.PushKind {
			replies, p.unread = append(replies, flatReply(r)), p.unread-1
		}
	}
	return replies
}

func (p *pipe) do(commands string) []string {
	p.g.t.Helper()
	p.send(commands)
	return p.replies()
}

// try returns the joined replies of a pipeline, with each error reduced to its code.
func (p *pipe) try(commands string) string {
	p.g.t.Helper()
	var replies []string
	for p.send(commands); p.unread > 0; p.unread-- {
		r := p.read()
		text := flatReply(r)
		if r.Kind == protocol.ErrorKind {
			text, _, _ = strings.Cut(text, " ")
		}
		replies = append(replies, text)
	}
	return strings.Join(replies, "; ")
}

func (p *pipe) expect(commands, want string) {
	p.g.t.Helper()
	if got := p.try(commands); got != p.g.expand(want) {
		p.g.t.Fatalf("%s: got %q, want %q", commands, got, want)
	}
}

func (p *pipe) await(commands, want string) {
	p.g.t.Helper()
	p.g.Await(commands+" to return "+want, func() bool { return p.try(commands) == p.g.expand(want) })
}

func (p *pipe) info(section, field string) (n int) {
	_, rest, _ := strings.Cut(p.do("INFO " + section)[0], "\n"+field+":")
	if _, err := fmt.Sscan(rest, &n); err != nil {
		p.g.t.Fatalf("%s: %v", field, err)
	}
	return n
}

// numbered replaces each # in text with n.
func numbered(text string, n int) string { return strings.ReplaceAll(text, "#", fmt.Sprint(n)) }
