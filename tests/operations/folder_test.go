package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/suite"
)

// TestADeletedLogFoundsNothing: all nodes are killed and the first one's log is deleted. It and
// another start, the third later: no key is nil that exists, and no acknowledged increment is lost.
func TestADeletedLogFoundsNothing(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	r := newRack(t, 3, "--appendonly", "yes", "--appendfsync", "always", "--cluster-write-timeout", "2") // it sends requests without a quorum
	r.write("k", 200)
	for _, b := range r.boxes {
		b.kill()
	}
	segments, err := filepath.Glob(filepath.Join(r.boxes[0].dir, "cluster-*", "wal", "log", "*.wal"))
	if err != nil || len(segments) == 0 {
		t.Fatal(segments, err)
	}
	for _, f := range segments {
		if err := os.Remove(f); err != nil {
			t.Fatal(err)
		}
	}
	first := r.boxes[0]
	first.start()
	r.boxes[1].start()
	first.await("both know each other", 30*time.Second, func(s *cluster.Status) bool {
		return len(s.Nodes) == 3 && s.Nodes[0].Answers && s.Nodes[1].Answers && s.Meta.Leader != ""
	})
	acked := map[string]int{}
	first.work(acked, 3*time.Second)
	r.boxes[2].start()
	first.work(acked, 3*time.Second)
	first.await("all are whole again", 60*time.Second, func(s *cluster.Status) bool { return s.State == "ok" && s.Healthy == s.Count })
	r.boxes[1].holds("k", 200)
	for key, n := range acked {
		got, err := r.boxes[1].client().Do("GET", key)
		if have, _ := strconv.Atoi(fmt.Sprint(got)); err != nil || have < n {
			t.Errorf("%s is %v after %d acknowledged increments; %v", key, got, n, err)
		}
	}
	if !first.said("WAL is unusable", "remedy") {
		t.Error("the log does not say what was wrong")
	}
}

// work reads keys of write and increments counters, and notes what was acknowledged.
func (b *box) work(acked map[string]int, d time.Duration) {
	b.rack.t.Helper()
	c := b.client()
	for i, end := 0, time.Now().Add(d); time.Now().Before(end); i++ {
		if got, err := c.Do("GET", fmt.Sprint("k", i%200)); err == nil && got == nil {
			b.rack.t.Fatalf("k%d is nil", i%200)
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
	r := &rack{t: t, bin: peer.Binary(t), args: []string{"--maxmemory", "128mb"}}
	b := r.add()
	b.awaitReady(30 * time.Second)
	id := b.status().Cluster
	other := strconv.Itoa(freePorts(t))
	refused := func(word string, args ...string) {
		t.Helper()
		cmd := exec.Command(r.bin, append([]string{"--port", other, "--dir", b.dir, "--http-port", "0"}, args...)...)
		cmd.Env = peer.Env()
		late := time.AfterFunc(20*time.Second, func() { cmd.Process.Kill() }) //nolint:errcheck // it ended
		out, err := cmd.CombinedOutput()
		late.Stop()
		if _, ended := err.(*exec.ExitError); !ended || !strings.Contains(string(out), word) || !strings.Contains(string(out), fmt.Sprint("--port ", b.port)) {
			t.Errorf("%v: %v\n%s", args, err, out)
		}
	}
	refused("--cluster-enabled no")
	b.stop(30 * time.Second)
	refused("--cluster-enabled no")
	refused("--join", "--cluster-enabled", "yes")
	refused("--node-id n1", "--bootstrap-expect", "3", "--join", "127.0.0.1:"+other)

	cmd := exec.Command(r.bin, "--port", strconv.Itoa(b.port), "--dir", b.dir, "--log-format", "json")
	cmd.Env, cmd.Stdout = peer.Env(), &b.log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	b.cmd, b.done = cmd, make(chan struct{})
	go func(done chan struct{}) {
		cmd.Wait() //nolint:errcheck // it is killed
		close(done)
	}(b.done)
	b.awaitReady(30 * time.Second)
	if now := b.status().Cluster; now != id || !b.said("the data directory belongs to a cluster member", "cluster-enabled no") {
		t.Errorf("cluster %s, was %s", now, id)
	}
}
