package operations

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/suite"
)

// write sets so many keys.
func (r *rack) write(prefix string, n int) {
	r.t.Helper()
	c := r.boxes[0].client()
	for i := range n {
		if got, err := c.Do("SET", fmt.Sprint(prefix, i), fmt.Sprint(i)); err != nil || got != "OK" {
			r.t.Fatalf("SET %s%d: %v, %v", prefix, i, got, err)
		}
	}
}

// holds checks what write has set.
func (b *box) holds(prefix string, n int) {
	b.rack.t.Helper()
	c, lost := b.client(), 0
	for i := range n {
		if got, err := c.Do("GET", fmt.Sprint(prefix, i)); err != nil || got != fmt.Sprint(i) {
			lost++
		}
	}
	if lost > 0 {
		b.rack.t.Errorf("%d of %d keys are lost", lost, n)
	}
}

// TestAMinorityThatIsLeftIsGoneOnFrom has four nodes in memory: one is killed, one restarted
// with SIGTERM before the first was replaced. What the other two have survives that the
// first is given up.
func TestAMinorityThatIsLeftIsGoneOnFrom(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 4, "--drain-timeout", "1")
	r.write("k", 300)
	if got, err := r.boxes[3].client().Do("SAVE"); err != nil || got != "PARTIAL 12 of 16 partitions were written: this node has no replicas of the other partitions" {
		t.Errorf("SAVE of a node that has some partitions: %v, %v", got, err)
	}
	first := r.boxes[0]
	alone := first.shared("n2", "n3")
	if alone == 0 || alone == 16 {
		t.Fatalf("n2 and n3 both have copies of %d of 16 partitions", alone)
	}
	r.boxes[1].kill()
	r.boxes[2].stop(30 * time.Second)
	r.boxes[2].start()
	first.await("partitions that have one copy left have no leader, the others have one", 2*time.Minute, func(s *cluster.Status) bool {
		return s.State == "down" && s.Count-s.Led == alone && len(s.Nodes) == 4 && s.Nodes[2].Answers && s.Meta.Leader != ""
	})
	for _, b := range []*box{r.boxes[0], r.boxes[2], r.boxes[3]} {
		b.admits(alone)
	}
	if exit, out := r.tool("remove", "n2", "--dead", "--yes", "--addr", first.addr()); exit != 0 || !strings.Contains(out, "most complete surviving replica") {
		t.Fatalf("%d partitions have no leader; remove --dead: %d %s", alone, exit, out)
	}
	first.await("all partitions have a leader", 2*time.Minute, func(s *cluster.Status) bool { return s.Led == s.Count })
	first.holds("k", 300)
}

// shared counts the partitions of which both nodes have copies.
func (b *box) shared(x, y cluster.NodeID) (count int) {
	b.rack.t.Helper()
	var partitions []cluster.PartitionStatus
	if code, body := b.get("/api/v1/partitions"); code != http.StatusOK || json.Unmarshal([]byte(body), &partitions) != nil {
		b.rack.t.Fatalf("/api/v1/partitions of %s: %d %s", b.name, code, body)
	}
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

// admits waits until a node's figures say that so many partitions have no leader.
func (b *box) admits(leaderless int) {
	b.rack.t.Helper()
	want := []string{fmt.Sprint("cached_cluster_partitions_leaderless:", leaderless, "\r"), "cluster_state:fail\r"}
	info := ""
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		got, err := b.client().Do("INFO", "cluster")
		if err != nil {
			b.rack.t.Fatal(err)
		}
		if info = fmt.Sprint(got); strings.Contains(info, want[0]) && strings.Contains(info, want[1]) {
			return
		}
	}
	b.rack.t.Errorf("%s does not say that %d partitions have no leader: %s", b.name, leaderless, info)
}

// TestNoCopyIsLeft has the only node that has some partitions lost for good.
func TestNoCopyIsLeft(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 2, "--replicas", "1")
	lost := r.boxes[1]
	lost.kill()
	first := r.boxes[0]
	if s := first.status(); s.Meta.Leader == "" {
		t.Skip("the meta group voted there") // see TestQuorumLostForGood
	}
	if exit, out := r.tool("remove", "n2", "--dead", "--yes", "--addr", first.addr()); exit != 1 || !strings.Contains(out, "--allow-empty") || !strings.Contains(out, "8 of 16 partitions have no surviving replica") {
		t.Fatalf("remove --dead: %d %s", exit, out)
	}
	if exit, out := r.tool("remove", "n2", "--dead", "--yes", "--allow-empty", "--addr", first.addr()); exit != 0 {
		t.Fatalf("remove --dead --allow-empty: %d %s", exit, out)
	}
	first.await("all partitions have a leader", 2*time.Minute, func(s *cluster.Status) bool { return s.Led == s.Count })
}
