package slots

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
)

// topologyOf builds a cluster of the members a, b, c and so on, as a sees it. Each partition is written as
// its holders, with the leader in upper case.
func topologyOf(members int, partitions ...string) *cluster.Topology {
	t := &cluster.Topology{Self: "a", Replicas: len(partitions[0])}
	for i := range members {
		t.Nodes = append(t.Nodes, cluster.NodeInfo{ID: string(rune('a' + i)), Host: "10.0.0.1", Port: 7000 + i, ClusterPort: 8000 + i, ReplicaPort: 9000 + i})
	}
	for _, holders := range partitions {
		var part cluster.Partition
		for _, letter := range strings.Split(holders, "") {
			name := strings.ToLower(letter)
			if name != letter {
				part.Leader = name
			}
			part.Replicas = append(part.Replicas, cluster.Replica{Node: name, Role: meta.Voter})
		}
		t.Partitions = append(t.Partitions, part)
	}
	return t
}

func allBut(down string) func(*cluster.NodeInfo) bool {
	return func(n *cluster.NodeInfo) bool { return !strings.Contains(down, n.ID) }
}

func parse(t *testing.T, write func(*protocol.Writer)) protocol.Reply {
	t.Helper()
	var w protocol.Writer
	write(&w)
	b, _ := w.Bytes()
	reply, _, err := protocol.DecodeReply(b)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// The next three functions return, for each slot range, the ports of its master and its live replicas.

func fromSlots(t *testing.T, v *View) map[string][]string {
	ports := map[string][]string{}
	for _, r := range parse(t, v.WriteSlots).Elems {
		name := fmt.Sprint(r.Elems[0].Int, "-", r.Elems[1].Int)
		for _, node := range r.Elems[2:] {
			ports[name] = append(ports[name], fmt.Sprint(node.Elems[1].Int))
		}
	}
	return ports
}

func fromShards(t *testing.T, v *View) map[string][]string {
	ports, listed := map[string][]string{}, map[string]bool{}
	for _, shard := range parse(t, func(w *protocol.Writer) { v.WriteShards(w, func(*Node) uint64 { return 1 }) }).Elems {
		var nodes []string
		for i, node := range shard.Elems[3].Elems {
			port, role, health := fmt.Sprint(node.Elems[3].Int), string(node.Elems[9].Str), string(node.Elems[13].Str)
			if listed[port] || (role == "master") != (port[0] == '8') {
				t.Errorf("CLUSTER SHARDS lists port %s twice, or as a %s", port, role)
			}
			if listed[port] = true; i == 0 || health == "online" {
				nodes = append(nodes, port)
			}
		}
		for r := range slices.Chunk(shard.Elems[1].Elems, 2) {
			ports[fmt.Sprint(r[0].Int, "-", r[1].Int)] = nodes
		}
	}
	if len(listed) != len(v.Nodes) {
		t.Errorf("CLUSTER SHARDS lists %d of %d nodes", len(listed), len(v.Nodes))
	}
	return ports
}

func fromNodes(t *testing.T, v *View) map[string][]string {
	ports, ranges := map[string][]string{}, map[string][]string{}
	for line := range strings.Lines(v.Lines()) {
		f := strings.Fields(line)
		port, flags := f[1][len("10.0.0.1:"):][:4], strings.Split(f[2], ",")
		if slices.Contains(flags, "master") != (port[0] == '8') || slices.Contains(flags, "fail") && len(f) > 8 {
			t.Errorf("CLUSTER NODES has the line %q", line)
		}
		ranges[f[0]] = f[8:]
		if f[3] != "-" && f[7] != "connected" {
			continue
		}
		for _, r := range slices.Concat(f[8:], ranges[f[3]]) {
			ports[r] = append(ports[r], port)
		}
	}
	return ports
}

func TestAllRepliesAgreeAndPortsKeepTheirRoles(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		members := 1 + rng.IntN(7)
		copies, partitions, down := 1+rng.IntN(members), make([]string, 1<<rng.IntN(5)), ""
		for p := range partitions {
			for _, i := range rng.Perm(members)[:copies] {
				partitions[p] += string(rune('a' + i))
			}
			if rng.IntN(8) > 0 {
				partitions[p] = strings.ToUpper(partitions[p][:1]) + partitions[p][1:]
			}
		}
		for range rng.IntN(3) {
			down += string(rune('b' + rng.IntN(6)))
		}
		v := Of(topologyOf(members, partitions...), allBut(down), Viewer{})
		slots, shards, nodes := fmt.Sprint(fromSlots(t, v)), fmt.Sprint(fromShards(t, v)), fmt.Sprint(fromNodes(t, v))
		if slots != shards || slots != nodes {
			t.Errorf("SLOTS %s\nSHARDS %s\nNODES %s", slots, shards, nodes)
		}
		next := 0
		for _, r := range v.Ranges {
			if r.First == next {
				next = r.Last + 1
			}
		}
		if next != cluster.Slots {
			t.Errorf("slot %d has no master", next)
		}
		if t.Failed() {
			t.Fatalf("%d members, partitions %v, down %q", members, partitions, down)
		}
	}
}

func TestWhichReplicasAreListed(t *testing.T) {
	for _, c := range []struct {
		name     string
		topology *cluster.Topology
		down     string
		viewer   Viewer
		want     string
	}{
		{"each master has a replica on another member", topologyOf(3, "Abc", "Abc", "aBc", "abC"), "", Viewer{},
			"map[0-8191:[8000 9001] 12288-16383:[8002 9000] 8192-12287:[8001 9002]]"},
		{"one partition", topologyOf(3, "aBc"), "", Viewer{}, "map[0-16383:[8001 9000 9001 9002]]"},
		{"a replica follows a master whose data it has", topologyOf(4, "Ac", "Bd", "aC", "bD"), "", Viewer{},
			"map[0-4095:[8000 9002] 12288-16383:[8003 9001] 4096-8191:[8001 9003] 8192-12287:[8002 9000]]"},
		{"one copy", topologyOf(2, "A", "B"), "", Viewer{}, "map[0-8191:[8000] 8192-16383:[8001]]"},
		{"a holder stands in for a failed leader", topologyOf(3, "bC", "Ab"), "c", Viewer{}, "map[0-8191:[8001] 8192-16383:[8000 9000]]"},
		{"this member stands in if no holder responds", topologyOf(3, "bc"), "bc", Viewer{}, "map[0-16383:[8000 9000]]"},
		{"two members are fallbacks for the only master", topologyOf(4, "aBc"), "", Viewer{Fallbacks: 1},
			"map[0-16380:[8001 9000 9001 9002] 16381-16381:[8000] 16382-16382:[8002] 16383-16383:[8001 9000 9001 9002]]"},
		{"gathered leaders have a fallback that responds", topologyOf(3, "Abc", "Abc"), "b", Viewer{Fallbacks: 1},
			"map[0-16380:[8000 9000 9002] 16381-16381:[8002] 16382-16383:[8000 9000 9002]]"},
		{"wide fallbacks", topologyOf(3, "Abc"), "", Viewer{Fallbacks: 512},
			"map[0-15358:[8000 9000 9001 9002] 15359-15870:[8001] 15871-16382:[8002] 16383-16383:[8000 9000 9001 9002]]"},
		{"a single member has no fallback", topologyOf(1, "A"), "", Viewer{Fallbacks: 1}, "map[0-16383:[8000]]"},
		{"two masters need no fallback", topologyOf(3, "A", "B"), "", Viewer{Fallbacks: 1}, "map[0-8191:[8000] 8192-16383:[8001]]"},
		{"the SDK sees every copy", topologyOf(3, "Abc", "aBc"), "", Viewer{AllCopies: true}, "map[0-8191:[8000 8001 8002] 8192-16383:[8001 8000 8002]]"},
	} {
		if got := fmt.Sprint(fromSlots(t, Of(c.topology, allBut(c.down), c.viewer))); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
	}
}

// As in Redis, a slot without a leader may be failing at first, and has failed once commands are refused.
func TestAFailoverIsNoFailure(t *testing.T) {
	v := Of(topologyOf(2, "Ab", "Ab", "aB", "ab"), allBut("b"), Viewer{})
	for failed, want := range map[int]string{
		0:     "ok 16384 8192 8192 0",
		4096:  "fail 16384 8192 4096 4096",
		16384: "fail 16384 8192 0 8192",
	} {
		v.Failed = failed
		var values []string
		for _, f := range v.Facts()[:5] {
			values = append(values, fmt.Sprint(f.Value))
		}
		if got := strings.Join(values, " "); got != want {
			t.Errorf("%d slots have failed: state, assigned, ok, pfail, fail: %s, want %s", failed, got, want)
		}
	}
	if v = (&View{Me: -1}); v.Facts()[0].Value != "fail" {
		t.Error("a node that belongs to no cluster reports the state ok")
	}
}
