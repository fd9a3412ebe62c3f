package applications

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// deployment is a full 16-partition cluster with one instance of an application per node.
//
// The application gets one address per instance in the variable REDIS, separated by commas. The
// first address leads to the node that will be killed. The application works in rounds, appends
// each round's number to the file "done", and exits with an error if a result is wrong. When the
// file "stop" appears, it makes its final checks and exits.
type deployment struct {
	*scenario
	survivors []*forwarder
}

// newDeployment starts a cluster with these flags and fills its memory.
func newDeployment(t *testing.T, flags ...string) *deployment {
	t.Helper()
	if nodes < 3 {
		t.Skip("the test needs at least three nodes")
	}
	defaults := []string{"--maxmemory", "32mb", "--maxmemory-policy", "allkeys-adaptive",
		"--leaders-follow-traffic", "no"} // the first instance's node must lead partitions when it is killed
	d := &deployment{scenario: newScenario(t, 0, 16, true, slices.Concat(defaults, flags)...)}
	for i := 1; i < nodes; i++ {
		d.survivors = append(d.survivors, forward(t, d.nodes[i:i+1]))
	}
	d.keepFull()
	return d
}

// keepFull writes as many bytes as maxmemory, and then continues slowly until the test ends.
// The keys have a TTL so that volatile policies can evict them.
func (d *deployment) keepFull() {
	const size, count, batch = 16 << 10, 2 << 10, 4
	t, addr := d.t, d.nodes[1].Addr()
	filler := peer.Loader{Key: peer.Keys20, Value: peer.Fixed(size), TTL: func(int) time.Duration { return time.Hour }, Depth: 32}
	if err := filler.Load(addr, 0, count); err != nil {
		t.Fatalf("filling the memory: %v", err)
	}
	if kept := d.number("DBSIZE"); kept >= count {
		t.Fatalf("memory is not full: none of %d keys was evicted", kept)
	}
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		for i := count; t.Context().Err() == nil; i += batch {
			if err := filler.Load(addr, i, i+batch); err != nil {
				t.Errorf("keeping the memory full: %v", err)
				return
			}
			time.Sleep(200 * time.Millisecond)
		}
	})
}

// run runs the application before, during and after the failure and restart of a leader.
func (d *deployment) run(dir string, env []string, name string, args ...string) {
	t := d.t
	t.Helper()
	addrs := []string{d.addr}
	for _, f := range d.survivors {
		addrs = append(addrs, f.addr)
	}
	app := run(t, dir, append(env, "REDIS="+strings.Join(addrs, ",")), name, args...)
	app.awaitRounds(5)
	d.killLeader()
	if err := d.cluster.AwaitHealthy(patience); err != nil {
		t.Fatal(err)
	}
	app.awaitRounds(5)
	app.stop()
	for _, f := range d.survivors {
		if n := f.cut.Load(); n > 0 {
			t.Errorf("a surviving node closed %d connections", n)
		}
	}
}

// stop asks the program to make its final checks, and waits until they have passed.
func (p *program) stop() {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.cmd.Dir, "stop"), nil, 0o600); err != nil {
		p.t.Fatal(err)
	}
	p.t.Log(p.wait())
}

// awaitRounds waits until the program has completed n more rounds.
func (p *program) awaitRounds(n int) {
	p.t.Helper()
	rounds := func() int { return len(jobs(p.cmd.Dir).runs(p.t, "done")) }
	timeout := time.After(patience)
	for want := rounds() + n; rounds() < want; {
		select {
		case <-p.done:
			p.t.Fatalf("%s exited after %d rounds: %v", p.name, rounds(), p.err)
		case <-timeout:
			p.t.Fatalf("%s is stuck after %d rounds", p.name, rounds())
		case <-time.After(20 * time.Millisecond):
		}
	}
}
