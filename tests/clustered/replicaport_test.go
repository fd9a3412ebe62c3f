package clustered

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// masterOfReplicaPort returns the index of the node that ROLE names on a replica port.
func masterOfReplicaPort(t *testing.T, c *testcluster.InProcess, w *harness.Wire) int {
	t.Helper()
	role := w.Call(t, "ROLE").Elems
	i := slices.IndexFunc(c.Nodes, func(n *server.Server) bool { return n.AddrCluster() == fmt.Sprintf("%s:%d", role[1].Str, role[2].Int) })
	if string(role[0].Str) != "slave" || i < 0 {
		t.Fatalf("ROLE on the replica port: %s", protocol.Format(protocol.Reply{Elems: role}))
	}
	return i
}

func theReplicaPortIsAReplicaOfOneMaster(t *testing.T, c *testcluster.InProcess) {
	for i, n := range c.Nodes {
		w := harness.DialWire(t, n.AddrReplica())
		m := masterOfReplicaPort(t, c, w)
		if m == i {
			t.Fatalf("node %d is its own replica", i)
		}
		master := harness.DialWire(t, c.Nodes[m].AddrCluster())
		masterID, id := string(master.Call(t, "CLUSTER", "MYID").Str), string(w.Call(t, "CLUSTER", "MYID").Str)
		nodes := string(w.Call(t, "CLUSTER", "NODES").Str)
		line := fmt.Sprintf("%s %s@%s myself,slave %s ", id, n.AddrReplica(), port.Of(n.Node().Addr()), masterID)
		if !strings.Contains(nodes, line) || strings.Count(nodes, "myself") != 1 {
			t.Errorf("CLUSTER NODES lacks %q:\n%s", line, nodes)
		}
		// Lettuce does not read from a replica whose offset is 0, and Redisson requires the link to be up.
		info := string(w.Call(t, "INFO", "replication").Str)
		if !strings.Contains(info, "role:slave\r\n") || !strings.Contains(info, "master_link_status:up") || strings.Contains(info, "master_repl_offset:0\r") {
			t.Errorf("INFO replication: %s", info)
		}
		if hello := fieldsOf(w.Call(t, "HELLO", "2")); string(hello["role"].Str) != "replica" {
			t.Errorf("HELLO reports the role %s", hello["role"].Str)
		}
		harness.Expect(t, w, "CLUSTER MYSHARDID", master.Do(t, "CLUSTER MYSHARDID"), "CLUSTER REPLICAS "+id, "(error) ERR The specified node is not a master")

		key, own := keyLedBy(c, m, "replica"), keyLedBy(c, i, "replica")
		moved := func(key string, to int) string {
			return fmt.Sprintf("(error) MOVED %d %s", protocol.Slot([]byte(key)), c.Nodes[to].AddrCluster())
		}
		harness.Expect(t, master, "SET "+key+" v", "OK")
		harness.Expect(t, w, "GET "+key, moved(key, m), "GET "+own, moved(own, i), "READONLY", "OK",
			"SET "+key+" w", moved(key, m), "SET "+own+" w", moved(own, i), "FLUSHALL", "(error) READONLY...", "SELECT 1", "OK", "SELECT 0", "OK")
		c.Await("the replica has its master's keys, and no others", func() bool {
			return w.Do(t, "GET "+key) == `"v"` && w.Do(t, "DBSIZE") == master.Do(t, "DBSIZE") && slices.Equal(scanAll(t, w), scanAll(t, master)) &&
				averages.ReplaceAllString(w.Do(t, "INFO keyspace"), "") == averages.ReplaceAllString(master.Do(t, "INFO keyspace"), "")
		})
	}
}

// scanAll returns the keys that SCAN finds, in order.
func scanAll(t *testing.T, w *harness.Wire) (keys []string) {
	for cursor := "0"; ; {
		page := w.Call(t, "SCAN", cursor, "COUNT", "1000").Elems
		for _, key := range page[1].Elems {
			keys = append(keys, string(key.Str))
		}
		if cursor = string(page[0].Str); cursor == "0" {
			slices.Sort(keys)
			return slices.Compact(keys)
		}
	}
}

// Libraries ignore a refused CLIENT SETINFO, so a narrow ACL user must not change the topology that they see.
func theSDKSeesAllCopiesWithoutPermissionToNameItself(t *testing.T, c *testcluster.InProcess) {
	admin, w := harness.DialWire(t, c.Nodes[0].Addr()), harness.DialWire(t, c.Nodes[0].AddrCluster())
	harness.Expect(t, admin, "ACL SETUSER narrow on >secret +cluster +client|info", "OK")
	harness.Expect(t, w, "AUTH narrow secret", "OK", "CLIENT SETINFO LIB-NAME cached-go", "(error) NOPERM...")
	for _, r := range w.Call(t, "CLUSTER", "SLOTS").Elems {
		if len(r.Elems) != 2+3 {
			t.Errorf("a range lacks copies: %s", protocol.Format(r))
		}
	}
	if info := w.Do(t, "CLIENT INFO"); strings.Contains(info, "cached-go") {
		t.Errorf("the refused name is shown: %s", info)
	}
	harness.Expect(t, admin, "ACL DELUSER narrow", "(integer) 1")
}
