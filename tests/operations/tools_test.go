package operations

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestToolsShowAndChangeACluster drains a node, takes it back, and removes it.
func TestToolsShowAndChangeACluster(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3, "--replicas", "2"))
	b := r.Node(0)
	wants := func(exit int, args []string, words ...string) {
		t.Helper()
		got, out := tool(t, append(args, "--addr", b.Addr())...)
		for _, w := range words {
			if !strings.Contains(out, w) {
				t.Errorf("cached %v does not say %q: %s", args, w, out)
			}
		}
		if got != exit {
			t.Errorf("cached %v: exit %d: %s", args, got, out)
		}
	}
	wants(0, []string{"status"}, ": ok", "3 of 3 voters reachable", "hit ratio ", "per partition", "16 of 16 have a leader", "n1", "n2", "n3")
	wants(0, []string{"nodes"}, "MEMORY", "PROTOCOL", r.Node(2).Addr(), fmt.Sprint(r.Node(2).Endpoint().HTTPPort))
	wants(0, []string{"partitions"}, "15360-16383", "(leader)")
	wants(0, strings.Fields("config set maxmemory 160mb --node n2"), "n2: applied, but a restart would undo")
	wants(4, strings.Fields("config diff"), "167772160", "a restart of n2 would change maxmemory")
	wants(1, strings.Fields("config set slowlog-max-len 7 --node n2"), "omit --node")
	wants(0, strings.Fields("config set maxmemory 128mb slowlog-max-len 7 --yes"), "n3: applied; a restart keeps")
	wants(1, strings.Fields("config set port 1 --dry-run"), "cannot change its address")
	wants(1, []string{"drain", "n7"}, "no node", "n1, n2, n3")
	wants(2, []string{"drain"}, "usage: cached drain")
	wants(0, []string{"drain", r.Node(2).Addr()}, "n3 is drained")
	noError(t, b.AwaitStatus("all is led by others", 2*time.Minute, func(s *cluster.Status) bool { return s.Led == s.Count }))
	wants(0, []string{"status"}, "draining", "note: node n3 is drained", "cached remove n3 --addr "+b.Addr())
	wants(0, []string{"drain", "n3", "--undo"}, "can hold replicas again")
	noError(t, b.AwaitStatus("it carries again", 2*time.Minute, func(s *cluster.Status) bool { return s.Nodes[2].Replicas == s.Nodes[2].Wanted && len(s.Moves) == 0 }))
	wants(1, []string{"remove", "n3", "--dead", "--yes"}, "is still responding, so it is not dead")
	wants(0, []string{"remove", "n3"}, "removed from the cluster")
	noError(t, b.AwaitStatus("two nodes have all", 2*time.Minute, func(s *cluster.Status) bool { return len(s.Nodes) == 2 && s.State == "ok" }))
	_, out := tool(t, "status", "--output", "json", "--addr", b.Addr())
	var s cluster.Status
	if err := json.Unmarshal([]byte(out), &s); err != nil || s.Count != 16 || s.Nodes[0].MemoryMax != 128<<20 {
		t.Errorf("as JSON: %v %s", err, out)
	}
}

// TestToolsAtANodeThatIsAlone: those of clusters say what is wrong with it, and hotkeys
// tells its keys.
func TestToolsAtANodeThatIsAlone(t *testing.T) {
	alone := peer.Run(t, peer.Cached(peer.Binary(t), "--requirepass", "secret"))
	for _, x := range []struct {
		args []string
		want string
	}{
		{[]string{"status", "--addr", "127.0.0.1:1"}, "cannot connect to 127.0.0.1:1"},
		{[]string{"nodes", "--addr", alone.Addr}, "CACHED_PASSWORD"},
		{[]string{"partitions", "--addr", alone.Addr, "--tls"}, "TLS connection to"},
	} {
		if exit, out := tool(t, x.args...); exit != 1 || !strings.Contains(out, x.want) {
			t.Errorf("cached %v: %d %s", x.args, exit, out)
		}
	}
	t.Setenv("REDISCLI_AUTH", "secret")
	if exit, out := tool(t, "status", "--addr", alone.Addr); exit != 0 || !strings.Contains(out, "(standalone): ok") {
		t.Errorf("status of a standalone node: %d %s", exit, out)
	}
	if exit, out := tool(t, "nodes", "--addr", alone.Addr); exit != 1 || !strings.Contains(out, "--cluster-enabled yes") {
		t.Errorf("of a node that is alone: %d %s", exit, out)
	}
	c, err := peer.Dial(alone.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Queue("AUTH", "secret")
	const uses = 5000 // one of 256 is looked at, by chance
	for range uses {
		c.Queue("GET", "page:hot")
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for range 1 + uses {
		if _, err := c.Read(); err != nil {
			t.Fatal(err)
		}
	}
	if exit, out := tool(t, "hotkeys", "--addr", alone.Addr, "--count", "1"); exit != 0 || !strings.HasSuffix(strings.Join(strings.Fields(out), " "), ` 0.0 100.0 0.0 0 "page:hot"`) {
		t.Errorf("cached hotkeys: %d %s", exit, out)
	}
}

// halfDone is a node that has some of the copies that it is to have.
var halfDone = regexp.MustCompile(`n[45] has +[1-9]\d? % of its replicas`)

// TestCopiesGoToDifferentZones: three nodes are in the zone without a name, and two that
// join are in others. Each partition gets one copy in each zone, also when a node dies.
func TestCopiesGoToDifferentZones(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3, "--dead-after", "2s"))
	for _, zone := range []string{"east", "west"} {
		_, err := r.Add("--zone", zone)
		noError(t, err)
	}
	b := r.Node(1)
	noError(t, b.AwaitStatus("status shows the moves", 2*time.Minute, func(*cluster.Status) bool {
		_, out := tool(t, "status", "--addr", b.Addr())
		return strings.Contains(out, "replicas are being moved or resynced:") && halfDone.MatchString(out)
	}))
	zoned := func(nodes int) func(*cluster.Status) bool {
		return func(s *cluster.Status) bool {
			zones := map[cluster.NodeID]string{}
			for _, n := range s.Nodes {
				if n.Answers {
					zones[n.ID] = n.Zone
				}
			}
			_, out := tool(t, "partitions", "--output", "json", "--addr", b.Addr())
			var partitions []cluster.PartitionStatus
			if err := json.Unmarshal([]byte(out), &partitions); err != nil || len(partitions) != 16 {
				t.Fatalf("%d partitions, %v: %s", len(partitions), err, out)
			}
			for _, p := range partitions {
				seen := map[string]bool{}
				for _, replica := range p.Replicas {
					if zone, answers := zones[replica.Node]; answers {
						seen[zone] = true
					}
				}
				if len(p.Replicas) != 3 || len(seen) != 3 {
					return false
				}
			}
			return len(zones) == nodes && len(s.Moves) == 0
		}
	}
	noError(t, b.AwaitStatus("a copy in each zone", 2*time.Minute, zoned(5)))
	r.Node(0).Kill()
	noError(t, b.AwaitStatus("a copy in each zone without the node that died", 2*time.Minute, zoned(4)))
}
