package operations

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// writeKeys sets so many keys.
func writeKeys(t *testing.T, r *testcluster.Cluster, prefix string, n int) {
	t.Helper()
	c := r.Node(0).Client(t)
	for i := range n {
		if got, err := c.Do("SET", fmt.Sprint(prefix, i), fmt.Sprint(i)); err != nil || got != "OK" {
			t.Fatalf("SET %s%d: %v, %v", prefix, i, got, err)
		}
	}
}

// checkKeys checks what writeKeys has set.
func checkKeys(t *testing.T, b *testcluster.Node, prefix string, n int) {
	t.Helper()
	c, lost := b.Client(t), 0
	for i := range n {
		if got, err := c.Do("GET", fmt.Sprint(prefix, i)); err != nil || got != fmt.Sprint(i) {
			lost++
		}
	}
	if lost > 0 {
		t.Errorf("%d of %d keys are lost", lost, n)
	}
}

// TestAMinorityThatIsLeftIsGoneOnFrom has four nodes in memory: one is killed, one restarted
// with SIGTERM before the first was replaced. What the other two have survives that the
// first is given up.
func TestAMinorityThatIsLeftIsGoneOnFrom(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(4, "--drain-timeout", "1", "--save", ""))
	writeKeys(t, r, "k", 300)
	if got, err := r.Node(3).Client(t).Do("SAVE"); err != nil || got != "PARTIAL 12 of 16 partitions were written: this node has no replicas of the other partitions" {
		t.Errorf("SAVE of a node that has some partitions: %v, %v", got, err)
	}
	first := r.Node(0)
	alone := sharedPartitions(t, first, "n2", "n3")
	if alone == 0 || alone == 16 {
		t.Fatalf("n2 and n3 both have copies of %d of 16 partitions", alone)
	}
	r.Node(1).Kill()
	noError(t, r.Node(2).Stop(30*time.Second))
	noError(t, r.Node(2).Start())
	noError(t, first.AwaitStatus("partitions that have one copy left have no leader, the others have one", 2*time.Minute, func(s *cluster.Status) bool {
		return s.State == "down" && s.Count-s.Led == alone && len(s.Nodes) == 4 && s.Nodes[2].Answers && s.Meta.Leader != ""
	}))
	for _, b := range []*testcluster.Node{r.Node(0), r.Node(2), r.Node(3)} {
		awaitLeaderless(t, b, alone)
	}
	if exit, out := tool(t, "remove", "n2", "--dead", "--yes", "--addr", first.Addr()); exit != 0 || !strings.Contains(out, "most complete surviving replica") {
		t.Fatalf("%d partitions have no leader; remove --dead: %d %s", alone, exit, out)
	}
	noError(t, first.AwaitStatus("all partitions have a leader", 2*time.Minute, func(s *cluster.Status) bool { return s.Led == s.Count }))
	checkKeys(t, first, "k", 300)
}

// sharedPartitions counts the partitions of which both nodes have copies.
func sharedPartitions(t *testing.T, b *testcluster.Node, x, y cluster.NodeID) (count int) {
	t.Helper()
	partitions, err := b.Partitions()
	noError(t, err)
	for _, p := range partitions {
		on := func(id cluster.NodeID) bool {
			return slices.ContainsFunc(p.Replicas, func(r cluster.ReplicaStatus) bool { return r.Node == id })
		}
		if on(x) && on(y) {
			count++
		}
	}
	return count
}

// awaitLeaderless waits until a node's figures say that so many partitions have no leader.
func awaitLeaderless(t *testing.T, b *testcluster.Node, leaderless int) {
	t.Helper()
	want := []string{fmt.Sprint("cached_cluster_partitions_leaderless:", leaderless, "\r"), "cluster_state:fail\r"}
	info := ""
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		got, err := b.Client(t).Do("INFO", "cluster")
		if err != nil {
			t.Fatal(err)
		}
		if info = fmt.Sprint(got); strings.Contains(info, want[0]) && strings.Contains(info, want[1]) {
			return
		}
	}
	t.Errorf("%s does not say that %d partitions have no leader: %s", b.ID, leaderless, info)
}

// TestNoCopyIsLeft has the only node that has some partitions lost for good.
func TestNoCopyIsLeft(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(2, "--replicas", "1"))
	lost := r.Node(1)
	lost.Kill()
	first := r.Node(0)
	if s := mustStatus(t, first); s.Meta.Leader == "" {
		t.Skip("the meta group voted there") // see TestQuorumLostForGood
	}
	if exit, out := tool(t, "remove", "n2", "--dead", "--yes", "--addr", first.Addr()); exit != 1 || !strings.Contains(out, "--allow-empty") || !strings.Contains(out, "8 of 16 partitions have no surviving replica") {
		t.Fatalf("remove --dead: %d %s", exit, out)
	}
	if exit, out := tool(t, "remove", "n2", "--dead", "--yes", "--allow-empty", "--addr", first.Addr()); exit != 0 {
		t.Fatalf("remove --dead --allow-empty: %d %s", exit, out)
	}
	noError(t, first.AwaitStatus("all partitions have a leader", 2*time.Minute, func(s *cluster.Status) bool { return s.Led == s.Count }))
}
