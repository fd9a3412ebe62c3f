package sentinel

import (
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// These tests send the handshakes of StackExchange.Redis 2.8 and 3.1, and check the replies that it relies on.

const (
	seNamed     = "HELLO 2, CLIENT SETNAME app, CLIENT SETINFO lib-name SE.Redis, CLIENT ID, "
	seProbes    = "CONFIG GET databases, SENTINEL MASTERS, INFO replication, INFO server, CLUSTER NODES, "
	seDiscovers = seNamed + seProbes + "ECHO id"
	seAnonymous = seProbes + "ECHO id" // with setlib=false
	seDirect    = seNamed + seProbes + "GET __Booksleeve_TieBreak, ECHO id"
)

// send writes the commands in one piece.
func send(t *testing.T, w *harness.Wire, commands string) {
	t.Helper()
	_, err := io.WriteString(w.Conn, strings.ReplaceAll(commands, ", ", "\r\n")+"\r\n")
	must(t, err)
}

// conclude reads the replies to the commands, and returns the conclusions that the library would draw,
// such as "standalone slave".
func conclude(w *harness.Wire, commands string) string {
	var mode, role string
	for line := range strings.SplitSeq(commands, ", ") {
		reply, err := w.In.Read()
		switch text := string(reply.Str); {
		case err != nil:
			return err.Error()
		case line == "INFO replication":
			role = infoField(text, "role")
		case line == "INFO server":
			mode = infoField(text, "redis_mode")
		case line == "CLUSTER NODES" && strings.Contains(text, "myself"):
			mode = "cluster"
		}
	}
	return mode + " " + role
}

func infoField(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

func expectSeen(t *testing.T, addr, commands, want string) *harness.Wire {
	t.Helper()
	w := harness.DialWire(t, addr)
	send(t, w, commands)
	if got := conclude(w, commands); got != want {
		t.Fatalf("%s: the client sees %q, want %q", commands, got, want)
	}
	return w
}

// awaitRole reconnects until a node whose role is changing reports the given one.
func awaitRole(t *testing.T, n *testcluster.Node, role string) (w *harness.Wire) {
	t.Helper()
	await(t, "the role "+role, func() bool {
		w = harness.DialWire(t, n.Addr())
		send(t, w, seDiscovers)
		return conclude(w, seDiscovers) == "standalone "+role
	})
	return w
}

func listedReplicas(t *testing.T, w *harness.Wire) (addrs []string) {
	t.Helper()
	for _, r := range w.Call(t, "SENTINEL", "REPLICAS", "mymaster").Elems {
		addrs = append(addrs, net.JoinHostPort(string(r.Elems[3].Str), string(r.Elems[5].Str)))
	}
	slices.Sort(addrs)
	return addrs
}

func TestStackExchangeRedisSeesAMasterWithReplicas(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Setup: testcluster.EnableSentinel})
	master, others := awaitNamed(t, c.Nodes())
	replica := others[0]
	sentinel := expectSeen(t, replica.SentinelAddr(), "SENTINEL MASTERS, INFO replication, INFO server, PING", "sentinel ")
	want := []string{others[0].Addr(), others[1].Addr()}
	slices.Sort(want)
	await(t, "the other nodes to be listed as replicas", func() bool { return slices.Equal(listedReplicas(t, sentinel), want) })
	harness.Expect(t, awaitRole(t, master, "master"), "MSET a 1 b 2", "OK", "SELECT 1", "OK")

	t.Run("Replica", func(t *testing.T) {
		for _, commands := range []string{seDiscovers, seAnonymous} {
			w := expectSeen(t, replica.Addr(), commands, "standalone slave")
			harness.Expect(t, w, "GET a", `"1"`)
			if role := w.Call(t, "ROLE").Elems; string(role[0].Str) != "slave" {
				t.Errorf("ROLE reports %q, want slave", role[0].Str)
			}
		}
	})
	t.Run("OtherClientsAreUnaffected", func(t *testing.T) {
		expectSeen(t, replica.Addr(), seDirect, "cluster master")
		expectSeen(t, replica.Addr(), "INFO replication, INFO server, CLUSTER NODES, PING", "cluster master")
		expectSeen(t, replica.Addr(), "SENTINEL MASTERS, INFO replication, CLUSTER NODES", "cluster master")
		w := harness.DialWire(t, replica.SentinelAddr())
		w.Run(t, "SENTINEL MASTERS")
		if got := listedReplicas(t, w); got != nil {
			t.Errorf("another client is told of the replicas %q", got)
		}
	})
	t.Run("InfoWaitsForTheRestOfTheHandshake", func(t *testing.T) {
		w, start := harness.DialWire(t, replica.Addr()), time.Now()
		send(t, w, "SENTINEL MASTERS, INFO replication")
		w.Reply(t)
		send(t, w, "INFO server, PING")
		got := conclude(w, "INFO replication, INFO server, PING")
		if timedOut := time.Since(start) >= 2*time.Second; got != "standalone slave" && !timedOut {
			t.Errorf("the client sees %q, want a standalone replica", got)
		}
	})
	t.Run("UnfinishedHandshakeIsAnswered", func(t *testing.T) {
		expectSeen(t, replica.Addr(), seNamed+"INFO replication, INFO server", "standalone master")
	})
	t.Run("RolesFollowTheDesignation", func(t *testing.T) {
		conns := map[*testcluster.Node]*harness.Wire{master: awaitRole(t, master, "master")}
		for _, n := range others {
			conns[n] = expectSeen(t, n.Addr(), seDiscovers, "standalone slave")
		}
		for _, w := range conns {
			w.Run(t, "INFO replication") // the library's periodic check
		}
		harness.DialWire(t, master.Addr()).Run(t, "NODE DRAIN "+master.ID)
		successor, _ := awaitNamed(t, others)
		expectClosed(t, "the connection to the old master", conns[master])
		expectClosed(t, "the connection to its successor", conns[successor])
		awaitRole(t, master, "slave")
		expectSeen(t, successor.Addr(), seDiscovers, "standalone master")
	})
	t.Run("ExplicitPortModeWins", func(t *testing.T) {
		named, _ := awaitNamed(t, others)
		admin := harness.DialWire(t, named.Addr())
		harness.Expect(t, admin, "CONFIG SET port-mode auto", "OK")
		expectSeen(t, named.Addr(), seDiscovers, "cluster master")
		await(t, "the list of replicas to be empty", func() bool { return listedReplicas(t, sentinel) == nil })

		harness.Expect(t, admin, "CONFIG SET port-mode standalone", "OK")
		expectSeen(t, named.Addr(), seDirect, "standalone master")
		await(t, "replicas to be listed again", func() bool { return listedReplicas(t, sentinel) != nil })
	})
}

func TestStackExchangeRedisSeesTheClusterWithoutSentinel(t *testing.T) {
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{"--replicas", "1"}})
	expectSeen(t, c.Nodes()[0].Addr(), seDiscovers, "cluster master")
}
