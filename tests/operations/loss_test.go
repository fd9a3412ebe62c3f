package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/suite"
)

func third(r *rack) string { return fmt.Sprint(r.boxes[2].port + 10000) }

// TestAPowerCutOfAllLosesNothingThatWasSynced kills all nodes at once under load,
// with appendonly and appendfsync always.
func TestAPowerCutOfAllLosesNothingThatWasSynced(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 3, "--appendonly", "yes", "--appendfsync", "always")
	l := r.startLoad(4, true)
	for range 2 {
		time.Sleep(time.Second)
		for _, b := range r.boxes {
			b.cmd.Process.Kill()
		}
		for _, b := range r.boxes {
			b.kill()
		}
		began := time.Now()
		for _, b := range r.boxes {
			b.start()
		}
		r.awaitReady(2 * time.Minute)
		t.Logf("ready again after %s, %d acknowledged", time.Since(began).Round(time.Millisecond), l.acked.Load())
	}
	time.Sleep(500 * time.Millisecond)
	l.end()
	l.check(r.boxes[1])
	if s := r.boxes[0].status(); len(s.Lost) > 0 || !s.Nodes[0].Durable {
		t.Errorf("%+v", s.Lost)
	}
}

// TestAPowerCutOfAllInMemoryBringsTheSameClusterEmpty kills all nodes, which keep
// nothing on disk but the truth.
func TestAPowerCutOfAllInMemoryBringsTheSameClusterEmpty(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 3)
	if _, err := r.boxes[0].client().Do("SET", "k", "v"); err != nil {
		t.Fatal(err)
	}
	id := r.boxes[0].status().Cluster
	for _, b := range r.boxes {
		b.kill()
	}
	for _, b := range r.boxes {
		b.start()
	}
	s := r.boxes[0].await("all partitions are back", 2*time.Minute, func(s *cluster.Status) bool {
		return s.State == "ok" && s.Healthy == s.Count
	})
	if s.Cluster != id {
		t.Errorf("cluster %s, was %s", s.Cluster, id)
	}
	if got, err := r.boxes[1].client().Do("GET", "k"); got != nil || err != nil {
		t.Errorf("GET: %v, %v", got, err)
	}
	if len(s.Lost) != s.Count || len(s.Notes) == 0 || !strings.Contains(strings.Join(s.Notes, "\n"), "recreated") || !strings.Contains(strings.Join(s.Notes, "\n"), "empty") {
		t.Errorf("status says nothing of it: lost %d, notes %q", len(s.Lost), s.Notes)
	}
	told := false
	for _, b := range r.boxes {
		told = told || b.said(`"level":"WARN"`, "recreated empty")
	}
	if !told {
		t.Error("no log says that it is empty")
	}
}

// TestQuorumLostForGood rehearses docs/operations.md, Quorum loss: two of three
// disks are gone.
func TestQuorumLostForGood(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 3)
	last := r.boxes[2]
	r.write("k", 200)
	last.await("the last node has a copy of all keys", 2*time.Minute, func(s *cluster.Status) bool { return s.Nodes[2].Keys == 200 })
	for _, b := range r.boxes[:2] {
		b.kill()
		b.emptyDir()
	}
	s := last.await("the loss is told", 2*time.Minute, func(s *cluster.Status) bool { return s.State == "down" && s.Meta.Alive == 1 })
	last.await("the node that is left tells that clients should not come", time.Minute, func(s *cluster.Status) bool {
		return !s.Nodes[2].Ready && strings.Contains(s.Nodes[2].Why, "cannot reach a majority of the cluster")
	})
	if text := fmt.Sprint(s.Problems); !strings.Contains(text, "cached recover --lost n1,n2") {
		t.Errorf("the remedy is missing in %s", text)
	}
	if exit, out := r.tool("status", "--addr", last.addr()); exit != 3 || !strings.Contains(out, "has no majority") {
		t.Errorf("cached status: %d %s", exit, out)
	}
	if exit, out := r.tool("recover", "--addr", last.addr(), "--lost", "n1,n3", "--yes"); exit != 1 || !strings.Contains(out, "n3 is still responding") {
		t.Errorf("recover of a living node: %d %s", exit, out)
	}
	if exit, out := r.tool("recover", "--addr", last.addr(), "--lost", "n1,n2"); exit != 1 || !strings.Contains(out, "no changes were made") ||
		!strings.Contains(out, "16 of 16 partitions") || !strings.Contains(out, "200 keys") || strings.Contains(out, "EMPTY") {
		t.Errorf("recover without a confirmation: %d %s", exit, out)
	}
	if exit, out := r.tool("recover", "--addr", last.addr(), "--lost", "n1,n2", "--yes"); exit != 0 || !strings.Contains(out, "recovered from surviving replicas, with 200 keys") {
		t.Fatalf("recover: %d %s", exit, out)
	}
	last.await("the last one leads all", 2*time.Minute, func(s *cluster.Status) bool { return s.Led == s.Count })
	last.holds("k", 200)
	if _, err := last.client().Do("SET", "after", "1"); err != nil {
		t.Error(err)
	}
	for _, b := range r.boxes[:2] { // new disks, the same names
		b.start("--cluster-enabled", "no", "--join", "127.0.0.1:"+third(r))
	}
	last.await("three copies again", 2*time.Minute, func(s *cluster.Status) bool { return s.State == "ok" && s.Healthy == s.Count })
	if got, err := r.boxes[0].client().Do("GET", "after"); err != nil || got != "1" {
		t.Errorf("GET: %v, %v", got, err)
	}
	if exit, out := r.tool("recover", "--addr", last.addr(), "--lost", "n1", "--yes"); exit != 1 || !strings.Contains(out, "has a majority") {
		t.Errorf("recover of what is well: %d %s", exit, out)
	}
}
