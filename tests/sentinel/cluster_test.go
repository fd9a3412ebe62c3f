package sentinel

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// awaitNamed waits until the nodes agree on one of them, and returns that node and the others.
func awaitNamed(t *testing.T, nodes []*testcluster.Node) (named *testcluster.Node, others []*testcluster.Node) {
	t.Helper()
	var sentinels []string
	for _, n := range nodes {
		sentinels = append(sentinels, n.SentinelAddr())
	}
	i := -1
	await(t, "the nodes to name one of them", func() bool {
		addr, _ := peer.NamedMaster(sentinels...)
		i = slices.IndexFunc(nodes, func(n *testcluster.Node) bool { return n.Addr() == addr })
		return i >= 0
	})
	return nodes[i], slices.Delete(slices.Clone(nodes), i, i+1)
}

func subscribe(t *testing.T, n *testcluster.Node) *harness.Wire {
	t.Helper()
	w := harness.DialWire(t, n.SentinelAddr())
	w.Run(t, "SUBSCRIBE +switch-master")
	return w
}

func expectSwitch(t *testing.T, events *harness.Wire, from, to *testcluster.Node) {
	t.Helper()
	must(t, events.Conn.SetDeadline(time.Now().Add(time.Minute)))
	payload := strings.ReplaceAll("mymaster "+from.Addr()+" "+to.Addr(), ":", " ")
	events.ExpectReplies(t, "1) \"message\"\n2) \"+switch-master\"\n3) \""+payload+"\"")
}

func expectClosed(t *testing.T, what string, w *harness.Wire) {
	t.Helper()
	must(t, w.Conn.SetDeadline(time.Now().Add(time.Minute)))
	if _, err := io.Copy(io.Discard, w.Conn); err != nil {
		t.Errorf("%s was not closed: %v", what, err)
	}
}

func TestAnswerChangesOnlyWhenTheNamedNodeGoes(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Setup: testcluster.EnableSentinel})
	first, others := awaitNamed(t, c.Nodes())
	s := harness.DialWire(t, first.SentinelAddr())
	await(t, "two other Sentinels", func() bool { return len(s.Call(t, "SENTINEL", "SENTINELS", "mymaster").Elems) == 2 })

	// Each subscriber must receive exactly the expected switches, in order.
	events := subscribe(t, others[0])
	others[1].Kill()
	must(t, c.Start())
	first.Kill()
	second, _ := awaitNamed(t, others)
	expectSwitch(t, events, first, second)

	events = subscribe(t, second)
	must(t, c.Start())
	_, others = awaitNamed(t, c.Nodes())
	idle, blocked, admin := harness.DialWire(t, second.Addr()), harness.DialWire(t, second.Addr()), harness.DialWire(t, second.Addr())
	idle.Run(t, "SET k v")
	blocked.Send("BLPOP", "list", "0")
	admin.Run(t, "NODE DRAIN "+second.ID)
	third, _ := awaitNamed(t, others)
	expectSwitch(t, events, second, third)
	expectClosed(t, "an idle client of the drained node", idle)
	expectClosed(t, "a blocked client of the drained node", blocked)
	admin.Run(t, "NODE UNDRAIN "+second.ID)
	must(t, c.AwaitHealthy(testcluster.Timeout))

	events = subscribe(t, third)
	must(t, third.Stop(testcluster.Timeout))
	fourth, _ := awaitNamed(t, c.Running())
	expectSwitch(t, events, third, fourth)
}

func TestOnePartitionNamesItsLeader(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: []string{"--partitions", "1"}, Setup: testcluster.EnableSentinel})
	awaitLeader := func() (named *testcluster.Node, others []*testcluster.Node) {
		await(t, "the leader to be named", func() bool {
			named, others = awaitNamed(t, c.Running())
			leader, _ := c.Leader("k")
			return leader == named
		})
		return named, others
	}
	first, others := awaitLeader()
	events := subscribe(t, others[0])
	first.Kill()
	second, others := awaitLeader()
	expectSwitch(t, events, first, second)

	// Without a majority, the last node is cut off.
	client, admin := harness.DialWire(t, second.Addr()), harness.DialWire(t, second.Addr())
	client.Run(t, "SUBSCRIBE news")
	admin.Run(t, "CLUSTER INFO")
	events = subscribe(t, second)
	others[0].Kill()
	expectClosed(t, "a subscriber", client)
	expectClosed(t, "a Sentinel client", events)
	expectClosed(t, "a new Sentinel client", harness.DialWire(t, second.SentinelAddr()))
	admin.Run(t, "CLUSTER INFO")
	for _, command := range []string{"SET k v", "GET k", "EVAL return(redis.call('incr',KEYS[1])) 1 n"} {
		late := harness.DialWire(t, second.Addr())
		late.Send(strings.Fields(command)...)
		if reply, err := late.In.Read(); err == nil {
			t.Errorf("%s: got %q, want a closed connection", command, reply.Str)
		}
	}
}
