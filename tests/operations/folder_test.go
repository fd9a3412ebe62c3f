package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestADeletedLogFoundsNothing: all nodes are killed and the first one's log is deleted. It and
// another start, the third later: no key is nil that exists, and no acknowledged increment is lost.
func TestADeletedLogFoundsNothing(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := testcluster.Run(t, options(3, "--appendonly", "yes", "--appendfsync", "always", "--cluster-write-timeout", "2")) // it sends requests without a quorum
	writeKeys(t, r, "k", 200)
	r.Kill()
	segments, err := filepath.Glob(filepath.Join(r.Node(0).Dir(), "cluster-*", "wal", "log", "*.wal"))
	if err != nil || len(segments) == 0 {
		t.Fatal(segments, err)
	}
	for _, f := range segments {
		if err := os.Remove(f); err != nil {
			t.Fatal(err)
		}
	}
	first := r.Node(0)
	noError(t, first.Start())
	noError(t, r.Node(1).Start())
	noError(t, first.AwaitStatus("both know each other", 30*time.Second, func(s *cluster.Status) bool {
		return len(s.Nodes) == 3 && s.Nodes[0].Answers && s.Nodes[1].Answers && s.Meta.Leader != ""
	}))
	acked := map[string]int{}
	readAndIncrement(t, first, acked, 3*time.Second)
	noError(t, r.Node(2).Start())
	readAndIncrement(t, first, acked, 3*time.Second)
	noError(t, first.AwaitStatus("all are whole again", 60*time.Second, func(s *cluster.Status) bool { return s.State == "ok" && s.Healthy == s.Count }))
	checkKeys(t, r.Node(1), "k", 200)
	for key, n := range acked {
		got, err := r.Node(1).Client(t).Do("GET", key)
		if have, _ := strconv.Atoi(fmt.Sprint(got)); err != nil || have < n {
			t.Errorf("%s is %v after %d acknowledged increments; %v", key, got, n, err)
		}
	}
	if !first.Logged("WAL is unusable", "remedy") {
		t.Error("the log does not say what was wrong")
	}
}

// readAndIncrement reads keys of writeKeys and increments counters, and notes what was acknowledged.
func readAndIncrement(t *testing.T, b *testcluster.Node, acked map[string]int, d time.Duration) {
	t.Helper()
	c := b.Client(t)
	for i, end := 0, time.Now().Add(d); time.Now().Before(end); i++ {
		if got, err := c.Do("GET", fmt.Sprint("k", i%200)); err == nil && got == nil {
			t.Fatalf("k%d is nil", i%200)
		}
		key := fmt.Sprint("c", i%8)
		if got, err := c.Do("INCR", key); err == nil {
			acked[key], _ = strconv.Atoi(fmt.Sprint(got)) //nolint:errcheck // it is a number
		}
	}
}

// TestALoneStartInAMembersFolder starts a member of a cluster without its flags, and at
// another port.
func TestALoneStartInAMembersFolder(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	b := testcluster.Prepare(t, options(1)).Node(0)
	noError(t, b.Start())
	noError(t, b.AwaitReady(30*time.Second))
	id := mustStatus(t, b).Cluster
	other, err := testcluster.FreeEndpoint("")
	noError(t, err)
	refused := func(word string, args ...string) {
		t.Helper()
		cmd := exec.Command(b.Binary, slices.Concat(other.Flags(), []string{"--dir", b.Dir(), "--http-port", "0"}, args)...)
		cmd.Env = peer.Env()
		late := time.AfterFunc(20*time.Second, func() { cmd.Process.Kill() }) //nolint:errcheck // it ended
		out, err := cmd.CombinedOutput()
		late.Stop()
		if _, ended := err.(*exec.ExitError); !ended || !strings.Contains(string(out), word) || !strings.Contains(string(out), fmt.Sprint("--port ", b.Endpoint().Port)) {
			t.Errorf("%v: %v\n%s", args, err, out)
		}
	}
	refused("--cluster-enabled no")
	noError(t, b.Stop(30*time.Second))
	refused("--cluster-enabled no")
	refused("--join", "--cluster-enabled", "yes")
	refused("--node-id n1", "--bootstrap-expect", "3", "--join", fmt.Sprint("127.0.0.1:", other.Port))

	b.Wrap = func([]string) []string { // no cluster settings
		return append([]string{b.Binary, "--dir", b.Dir(), "--log-format", "json"}, b.Endpoint().Flags()...)
	}
	noError(t, b.Start())
	noError(t, b.AwaitReady(30*time.Second))
	if now := mustStatus(t, b).Cluster; now != id || !b.Logged("the data directory belongs to a cluster member", "cluster-enabled no") {
		t.Errorf("cluster %s, was %s", now, id)
	}
}
