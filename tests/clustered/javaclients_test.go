package clustered

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// These tests send what Jedis 7.0, Lettuce 6.8 and Redisson 3.52 send in cluster mode, and check what those
// clients assume about the replies. The clients themselves do not run in CI.

func javaClientsCompleteTheirHandshakes(t *testing.T, c *testcluster.InProcess) {
	handshakes := map[string][]string{
		"Jedis": {"CLIENT SETINFO LIB-NAME jedis", "CLIENT SETINFO LIB-VER 7.0.0", "READONLY", "PING", "CLUSTER SLOTS"},
		"Lettuce": {"HELLO 3", "CLIENT SETINFO lib-name Lettuce", "CLIENT SETNAME lettuce#ClusterTopologyRefresh",
			"CLUSTER NODES", "INFO", "CLUSTER MYID", "COMMAND", "READONLY"},
		// Redisson disables sharded and pattern subscriptions if its PUBSUB probes fail.
		"Redisson": {"READONLY", "PING", "PUBSUB SHARDNUMSUB 0", "PUBSUB NUMPAT", "CLUSTER NODES", "INFO REPLICATION"},
	}
	n := c.Nodes[0]
	for client, lines := range handshakes {
		// Any port can be a seed.
		for _, addr := range []string{n.Addr(), n.AddrCluster(), n.AddrReplica()} {
			w := harness.DialWire(t, addr)
			for _, line := range lines {
				if got := w.Do(t, line); strings.HasPrefix(got, "(error)") {
					t.Errorf("%s at %s: %s: %s", client, addr, line, got)
				}
			}
		}
	}
}

// Lettuce asks every listed address for CLUSTER NODES and INFO. It attributes the INFO to the line
// flagged "myself", and does not read from a replica whose offset is 0.
func lettuceFindsEachNodeInItsOwnReply(t *testing.T, c *testcluster.InProcess) {
	myself := regexp.MustCompile(`(?m)^(\w{40}) (\S+)@\S+ myself,(master|slave) `)
	listed := string(harness.DialWire(t, c.Nodes[0].Addr()).Call(t, "CLUSTER", "NODES").Str)
	nodes := regexp.MustCompile(`(?m)^(\w{40}) (\S+)@\S+ (?:myself,)?(master|slave)`).FindAllStringSubmatch(listed, -1)
	if len(nodes) != 2*len(c.Nodes) {
		t.Fatalf("CLUSTER NODES lacks a master or a replica:\n%s", listed)
	}
	for _, node := range nodes {
		id, addr, role := node[1], node[2], node[3]
		w := harness.DialWire(t, addr)
		own := myself.FindAllStringSubmatch(string(w.Call(t, "CLUSTER", "NODES").Str), -1)
		if len(own) != 1 || own[0][1] != id || own[0][2] != addr || own[0][3] != role {
			t.Errorf("%s is listed as the %s %s, but describes itself as %q", addr, role, id, own)
		}
		info := string(w.Call(t, "INFO").Str)
		for _, field := range []string{`role:` + role, `connected_clients:\d+`, `master_repl_offset:[1-9]\d*`} {
			if !regexp.MustCompile(`\n` + field + `\r`).MatchString(info) {
				t.Errorf("INFO at %s lacks %s", addr, field)
			}
		}
	}
}

// If one seed replies without a "myself" line, Lettuce can neither connect nor refresh its topology.
func lettuceCanSkipANodeThatHasNotJoined(t *testing.T, c *testcluster.InProcess) {
	n := c.Listen("", "--join", c.BusAddr(0))
	for _, addr := range []string{n.Addr(), n.AddrCluster(), n.AddrReplica()} {
		harness.Expect(t, harness.DialWire(t, addr), "CLUSTER NODES", "(error) CLUSTERDOWN This node is not a member of its cluster yet...")
	}
}

// Jedis discards a slot map that has a gap or an overlap.
func jedisFindsEverySlotExactlyOnce(t *testing.T, c *testcluster.InProcess) {
	for _, n := range c.Nodes {
		for _, addr := range []string{n.AddrCluster(), n.AddrReplica()} {
			next := int64(0)
			for _, r := range harness.DialWire(t, addr).Call(t, "CLUSTER", "SLOTS").Elems {
				if first := r.Elems[0].Int; first != next {
					t.Fatalf("CLUSTER SLOTS at %s: a range starts at %d, want %d", addr, first, next)
				}
				next = r.Elems[1].Int + 1
			}
			if next != cluster.Slots {
				t.Errorf("CLUSTER SLOTS at %s covers %d slots", addr, next)
			}
		}
	}
}

// Redisson probes WAIT and WAITAOF, and then pipelines each lock's script with a WAIT for the replicas
// that INFO reports. It gives up the lock if there are replicas and none acknowledges.
func redissonLocksAreAcknowledgedByAReplica(t *testing.T, c *testcluster.InProcess) {
	for i, n := range c.Nodes {
		w := harness.DialWire(t, n.AddrCluster())
		harness.Expect(t, w, "WAIT 0 0", "(integer)...", "WAITAOF 0 0 0", "1) (integer)...")
		replicas := regexp.MustCompile(`connected_slaves:(\d+)`).FindStringSubmatch(w.Do(t, "INFO REPLICATION"))
		if replicas == nil {
			t.Fatal("INFO REPLICATION lacks connected_slaves")
		}
		replies := w.Pipeline(t, [][]string{
			{"EVAL", "return redis.call('HINCRBY', KEYS[1], 'owner', 1)", "1", keyLedBy(c, i, "lock")},
			{"WAIT", replicas[1], "1000"},
		})
		if replies[0].Int != 1 || replies[1].Int < 1 {
			t.Errorf("node %d: the script returned %s, and WAIT returned %s", i, protocol.Format(replies[0]), protocol.Format(replies[1]))
		}
	}
}

// By default, Redisson sends read-only scripts to a replica, and loads them there after NOSCRIPT.
func redissonRunsReadOnlyScriptsOnReplicas(t *testing.T, c *testcluster.InProcess) {
	for i, n := range c.Nodes {
		w := harness.DialWire(t, n.AddrReplica())
		key := keyLedBy(c, masterOfReplicaPort(t, c, w), "script")
		harness.Expect(t, harness.DialWire(t, n.Addr()), "HSET "+key+" field value", "(integer)...")
		harness.Expect(t, w, "READONLY", "OK")
		sha := w.Call(t, "SCRIPT", "LOAD", fmt.Sprintf("return redis.call('HGET', KEYS[1], 'field') -- for replica %d", i)).Str
		w.AwaitReply(t, fmt.Sprintf("EVALSHA_RO %s 1 %s", sha, key), `"value"`)
	}
}

// When a slot moves, Redisson sends SUNSUBSCRIBE to the former master, where its subscription still exists.
func redissonCanUnsubscribeAtAFormerMaster(t *testing.T, c *testcluster.InProcess) {
	channel := keyLedBy(c, 1, "topic")
	reply := harness.DialWire(t, c.Nodes[0].AddrCluster()).Call(t, "SUNSUBSCRIBE", channel)
	if len(reply.Elems) != 3 || string(reply.Elems[0].Str) != "sunsubscribe" || string(reply.Elems[1].Str) != channel {
		t.Errorf("SUNSUBSCRIBE for the slot of another master: %s", protocol.Format(reply))
	}
}
