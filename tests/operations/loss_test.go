package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestAPowerCutOfAllLosesNothingThatWasSynced kills all nodes at once under load,
// with appendonly and appendfsync always.
func TestAPowerCutOfAllLosesNothingThatWasSynced(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3, "--appendonly", "yes", "--appendfsync", "always"))
	l := startLoad(t, r, 4, true)
	for range 2 {
		time.Sleep(time.Second)
		r.Kill()
		began := time.Now()
		for _, b := range r.Nodes() {
			noError(t, b.Start())
		}
		noError(t, r.AwaitReady(2*time.Minute))
		t.Logf("ready again after %s, %d acknowledged", time.Since(began).Round(time.Millisecond), l.acked.Load())
	}
	time.Sleep(500 * time.Millisecond)
	l.end()
	l.check(r.Node(1))
	if s := mustStatus(t, r.Node(0)); len(s.Lost) > 0 || !s.Nodes[0].Durable {
		t.Errorf("%+v", s.Lost)
	}
}

// TestAPowerCutOfAllInMemoryBringsTheSameClusterEmpty kills all nodes, which keep
// nothing on disk but the truth.
func TestAPowerCutOfAllInMemoryBringsTheSameClusterEmpty(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3))
	if _, err := r.Node(0).Client(t).Do("SET", "k", "v"); err != nil {
		t.Fatal(err)
	}
	id := mustStatus(t, r.Node(0)).Cluster
	r.Kill()
	for _, b := range r.Nodes() {
		noError(t, b.Start())
	}
	var s *cluster.Status
	noError(t, r.Node(0).AwaitStatus("all partitions are back", 2*time.Minute, func(now *cluster.Status) bool {
		s = now
		return s.State == "ok" && s.Healthy == s.Count
	}))
	if s.Cluster != id {
		t.Errorf("cluster %s, was %s", s.Cluster, id)
	}
	if got, err := r.Node(1).Client(t).Do("GET", "k"); got != nil || err != nil {
		t.Errorf("GET: %v, %v", got, err)
	}
	if len(s.Lost) != s.Count || len(s.Notes) == 0 || !strings.Contains(strings.Join(s.Notes, "\n"), "recreated") || !strings.Contains(strings.Join(s.Notes, "\n"), "empty") {
		t.Errorf("status says nothing of it: lost %d, notes %q", len(s.Lost), s.Notes)
	}
	told := false
	for _, b := range r.Nodes() {
		told = told || b.Logged(`"level":"WARN"`, "recreated empty")
	}
	if !told {
		t.Error("no log says that it is empty")
	}
}

func TestSharedChangesFailWithClusterDownWithoutQuorum(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3, "--cluster-write-timeout", "2"))
	survivor := r.Node(2)
	r.Node(0).Kill()
	r.Node(1).Kill()
	noError(t, survivor.AwaitStatus("the metadata group has no leader", 2*time.Minute, func(s *cluster.Status) bool {
		return s.Meta.Alive == 1 && s.Meta.Leader == ""
	}))
	c := survivor.Client(t)
	for _, args := range [][]string{
		{"CONFIG", "SET", "timeout", "1000"},
		{"CONFIG", "SET", "replicas", "2"},
		{"ACL", "SETUSER", "app", "on"},
		{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"},
		{"PREFIX", "SET", "a:", "TTL", "1000"},
	} {
		if _, err := c.Do(args...); err == nil || !strings.HasPrefix(err.Error(), "CLUSTERDOWN ") {
			t.Errorf("%v: got %v, want CLUSTERDOWN", args, err)
		}
	}
}

// TestQuorumLostForGood rehearses docs/recover/quorum-loss.md: two of three
// disks are gone.
func TestQuorumLostForGood(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3))
	last := r.Node(2)
	writeKeys(t, r, "k", 200)
	noError(t, last.AwaitStatus("the last node has a copy of all keys", 2*time.Minute, func(s *cluster.Status) bool { return s.Nodes[2].Keys == 200 }))
	for _, b := range r.Nodes()[:2] {
		b.Kill()
		noError(t, b.Wipe())
	}
	var s *cluster.Status
	noError(t, last.AwaitStatus("the loss is told", 2*time.Minute, func(now *cluster.Status) bool {
		s = now
		return s.State == "down" && s.Meta.Alive == 1
	}))
	noError(t, last.AwaitStatus("the node that is left tells that clients should not come", time.Minute, func(s *cluster.Status) bool {
		return !s.Nodes[2].Ready && strings.Contains(s.Nodes[2].Why, "cannot reach a majority of the cluster")
	}))
	if text := fmt.Sprint(s.Problems); !strings.Contains(text, "cached recover --lost n1,n2") {
		t.Errorf("the remedy is missing in %s", text)
	}
	if exit, out := tool(t, "status", "--addr", last.Addr()); exit != 3 || !strings.Contains(out, "has no majority") {
		t.Errorf("cached status: %d %s", exit, out)
	}
	if exit, out := tool(t, "recover", "--addr", last.Addr(), "--lost", "n1,n3", "--yes"); exit != 1 || !strings.Contains(out, "n3 is still responding") {
		t.Errorf("recover of a living node: %d %s", exit, out)
	}
	if exit, out := tool(t, "recover", "--addr", last.Addr(), "--lost", "n1,n2"); exit != 1 || !strings.Contains(out, "no changes were made") ||
		!strings.Contains(out, "16 of 16 partitions") || !strings.Contains(out, "200 keys") || strings.Contains(out, "EMPTY") {
		t.Errorf("recover without a confirmation: %d %s", exit, out)
	}
	if exit, out := tool(t, "recover", "--addr", last.Addr(), "--lost", "n1,n2", "--yes"); exit != 0 || !strings.Contains(out, "recovered from surviving replicas, with 200 keys") {
		t.Fatalf("recover: %d %s", exit, out)
	}
	noError(t, last.AwaitStatus("the last one leads all", 2*time.Minute, func(s *cluster.Status) bool { return s.Led == s.Count }))
	checkKeys(t, last, "k", 200)
	checkEvent(t, last, `a forced recovery gave up nodes.*n1 n2.*default.*127\.0\.0\.1`)
	if _, err := last.Client(t).Do("SET", "after", "1"); err != nil {
		t.Error(err)
	}
	for _, b := range r.Nodes()[:2] { // new disks, the same names
		noError(t, b.Start("--cluster-enabled", "no", "--join", r.Node(2).BusAddr()))
	}
	noError(t, last.AwaitStatus("three copies again", 2*time.Minute, func(s *cluster.Status) bool { return s.State == "ok" && s.Healthy == s.Count }))
	if got, err := r.Node(0).Client(t).Do("GET", "after"); err != nil || got != "1" {
		t.Errorf("GET: %v, %v", got, err)
	}
	if exit, out := tool(t, "recover", "--addr", last.Addr(), "--lost", "n1", "--yes"); exit != 1 || !strings.Contains(out, "still has quorum") {
		t.Errorf("recover of what is well: %d %s", exit, out)
	}
}
