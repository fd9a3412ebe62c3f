package clustered

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// eachNodeIsAMaster is what a cluster of many partitions tells: every node leads some.
func eachNodeIsAMaster(t *testing.T, c *testcluster.InProcess) {
	for _, n := range c.Nodes {
		showsMaster(t, c, n.Addr(), 0)
		showsMaster(t, c, n.AddrCluster(), 1)
	}
}

// TestRolesInOnePartition checks that all replica ports follow the leader, and that the other nodes
// remain masters without slots.
func TestRolesInOnePartition(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	c := testcluster.RunInProcess(t, "--partitions", "1")
	leader := c.Leader("any")
	at := c.Nodes[leader].AddrCluster()
	clusterPortRefuses(t, at)
	infoCountsWhatDBSIZEDoes(t, c)
	harness.Expect(t, harness.DialWire(t, c.Nodes[2].Addr()), "CONFIG SET maxmemory 300mb", "OK")
	c.Await("NODE STATUS names the node with the least memory", func() bool {
		note := "the cluster's capacity is limited to 300 MiB by the maxmemory of node " + string(c.Nodes[2].Node().ID())
		return strings.Contains(harness.DialWire(t, c.Nodes[0].Addr()).Do(t, "NODE STATUS"), note)
	})
	for i, n := range c.Nodes {
		showsMaster(t, c, n.Addr(), 0)
		if i == leader {
			showsMaster(t, c, at, 3)
		} else {
			showsMaster(t, c, n.AddrCluster(), 0)
		}
		w := harness.DialWire(t, n.AddrReplica())
		c.Await("a follower names the leader", func() bool {
			return strings.HasPrefix(w.Do(t, "INFO replication"), fmt.Sprintf(`"# Replication\r\nrole:slave\r\nmaster_host:127.0.0.1\r\nmaster_port:%s\r\nmaster_link_status:up\r\nconnected_slaves:0\r\n`, port.Of(at)))
		})
		role := w.Call(t, "ROLE").Elems
		if got := fmt.Sprintf("%s %s:%d %s", role[0].Str, role[1].Str, role[2].Int, role[3].Str); got != "slave "+at+" connected" {
			t.Errorf("ROLE of a follower: %s", got)
		}
		if got := w.Do(t, "HELLO 3"); !strings.Contains(got, `"replica"`) {
			t.Errorf("HELLO of a follower: %s", got)
		}
		if nodes := w.Do(t, "CLUSTER NODES"); strings.Count(nodes, "slave") != 3 || !strings.Contains(nodes, "myself,slave") {
			t.Errorf("CLUSTER NODES of a follower: %s", nodes)
		}
	}
}

// showsMaster waits until INFO and ROLE tell of a master with so many replicas, each of
// which has all, and looks at HELLO.
func showsMaster(t *testing.T, c *testcluster.InProcess, addr string, replicas int) {
	t.Helper()
	w := harness.DialWire(t, addr)
	c.Await(fmt.Sprintf("%s is a master of %d", addr, replicas), func() bool {
		info, role := w.Do(t, "INFO replication"), w.Call(t, "ROLE").Elems
		return strings.Contains(info, fmt.Sprintf(`role:master\r\nconnected_slaves:%d\r\n`, replicas)) &&
			strings.Count(info, "slave") == 1+replicas && strings.Count(info, "state=online") == replicas &&
			strings.Count(info, fmt.Sprintf("offset=%d,lag=0", role[1].Int)) == replicas &&
			string(role[0].Str) == "master" && len(role[2].Elems) == replicas
	})
	if got := w.Do(t, "HELLO 3"); !strings.Contains(got, `"master"`) {
		t.Errorf("HELLO of a master: %s", got)
	}
}

// A node of a cluster follows nobody, and says so before EXEC: what Sentinel sends behind
// REPLICAOF closes the connections of all clients.
func replicaOfSpoilsATransaction(t *testing.T, c *testcluster.InProcess) {
	w := harness.DialWire(t, c.Nodes[0].Addr())
	const refused = "(error) ERR REPLICAOF not allowed in cluster mode."
	harness.Expect(t, w, "REPLICAOF NO ONE", refused, "MULTI", "OK", "SLAVEOF 127.0.0.1 1", refused,
		"CLIENT KILL TYPE normal", "QUEUED", "EXEC", "(error) EXECABORT...", "PING", "PONG")
}

// TestSentinelLeavesClientsAlone has a real Sentinel watch a cluster, one that finds no
// replicas and one that was told of some.
func TestSentinelLeavesClientsAlone(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	bin := harness.RedisBinary(t)
	for _, partitions := range []string{"1", "16"} {
		t.Run(partitions, func(t *testing.T) {
			t.Parallel()
			c := testcluster.RunInProcess(t, "--partitions", partitions)
			known := ""
			for _, n := range c.Nodes[1:] {
				known += fmt.Sprintf("sentinel known-replica told 127.0.0.1 %s\n", port.Of(n.Addr()))
			}
			file := filepath.Join(t.TempDir(), "sentinel.conf")
			text := fmt.Sprintf("sentinel monitor finds 127.0.0.1 %[1]s 1\nsentinel monitor told 127.0.0.1 %[1]s 1\n%[2]s", port.Of(c.Nodes[0].Addr()), known)
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			var clients []*harness.Wire
			for _, n := range c.Nodes {
				clients = append(clients, harness.DialWire(t, n.Addr()), harness.DialWire(t, n.AddrCluster()))
			}
			sentinel := peer.Run(t, peer.Sentinel(bin, file))
			limit := time.Now().Add(time.Minute)
			for strings.Count(sentinel.Log(), "+convert-to-slave") < 4 { // each of the two, again
				if time.Now().After(limit) {
					t.Fatalf("Sentinel did not try what this is about: %s", sentinel.Log())
				}
				for _, w := range clients {
					harness.Expect(t, w, "PING", "PONG")
				}
				time.Sleep(50 * time.Millisecond)
			}
			s := harness.DialWire(t, sentinel.Addr)
			if r := s.Call(t, "SENTINEL", "REPLICAS", "finds"); len(r.Elems) != 0 {
				t.Errorf("Sentinel found replicas: %s", protocol.Format(r))
			}
			if f := fieldsOf(s.Call(t, "SENTINEL", "MASTER", "finds")); string(f["flags"].Str) != "master" {
				t.Errorf("Sentinel says of the node: %s", f["flags"].Str)
			}
		})
	}
}

// infoCountsWhatDBSIZEDoes: INFO keyspace has each write that was acknowledged, through
// whichever node it went, in all databases.
func infoCountsWhatDBSIZEDoes(t *testing.T, c *testcluster.InProcess) {
	harness.Expect(t, harness.DialWire(t, c.Nodes[0].Addr()), "FLUSHALL", "OK")
	for round := range 20 {
		writer := harness.DialWire(t, c.Nodes[round%3].Addr())
		want := `"# Keyspace\r\n`
		for _, db := range []int{0, 3, 15} {
			harness.Expect(t, writer, fmt.Sprint("SELECT ", db), "OK", fmt.Sprint("SET a", round, " 1"), "OK", fmt.Sprint("SET b", round, " 1 EX 1000"), "OK", "DBSIZE", fmt.Sprintf("(integer) %d", 2*(round+1)))
			want += fmt.Sprintf(`db%d:keys=%d,expires=%d,avg_ttl=`, db, 2*(round+1), round+1) + `*\r\n`
		}
		for _, n := range c.Nodes {
			w := harness.DialWire(t, n.Addr())
			if got := averages.ReplaceAllString(w.Do(t, "INFO keyspace"), "avg_ttl=*"); got != want+`"` {
				t.Fatalf("INFO keyspace: %s, want %s", got, want)
			}
			if got := w.Do(t, "INFO"); !strings.HasSuffix(averages.ReplaceAllString(got, "avg_ttl=*"), want[1:]+`"`) {
				t.Fatalf("INFO ends with %q, want %s", got[max(0, len(got)-200):], want)
			}
		}
	}
	keys := 0
	for _, n := range c.Nodes { // the cluster port tells of what the node leads, as DBSIZE does there
		w := harness.DialWire(t, n.AddrCluster())
		var size, told int
		fmt.Sscanf(w.Do(t, "DBSIZE"), "(integer) %d", &size)
		_, after, _ := strings.Cut(w.Do(t, "INFO keyspace"), "db0:keys=")
		fmt.Sscanf(after, "%d", &told)
		if size != told {
			t.Errorf("at the cluster port DBSIZE says %d, INFO %d", size, told)
		}
		keys += told
	}
	if keys != 40 {
		t.Errorf("the cluster ports tell of %d keys of 40", keys)
	}
	harness.Expect(t, harness.DialWire(t, c.Nodes[0].Addr()), "MULTI", "OK", "INFO keyspace", "QUEUED", "EXEC", "1) \"# Keyspace...", "FLUSHALL", "OK", "INFO keyspace", `"# Keyspace\r\n"`)
}

var averages = regexp.MustCompile(`avg_ttl=\d+`)
