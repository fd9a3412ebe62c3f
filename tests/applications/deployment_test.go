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

// deployment is a full cluster with one instance of an application per node.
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
func newDeployment(t *testing.T, partitions string, flags ...string) *deployment {
	t.Helper()
	if nodes < 3 {
		t.Skip("the test needs at least three nodes")
	}
	defaults := []string{"--maxmemory", "32mb", "--maxmemory-policy", "allkeys-adaptive",
		"--leaders-follow-traffic", "no"} // the first instance's node must lead partitions when it is killed
	d := &deployment{scenario: newScenario(t, 0, partitions, true, slices.Concat(defaults, flags)...)}
	for i := 1; i < nodes; i++ {
		d.survivors = append(d.survivors, forward(t, d.nodes[i:i+1]))
	}
	d.keepFull()
	return d
}

// fillerCount keys of filler take as many bytes as maxmemory.
const fillerCount = 2 << 10

// filler writes keys with a TTL, so that volatile policies can evict them.
var filler = peer.Loader{Key: peer.Keys20, Value: peer.Fixed(16 << 10), TTL: func(int) time.Duration { return time.Hour }, Depth: 32}

// keepFull writes as many bytes as maxmemory, and then continues slowly until the test ends.
func (d *deployment) keepFull() {
	const batch = 4
	t, addr := d.t, d.nodes[1].Addr()
	if err := filler.Load(addr, 0, fillerCount); err != nil {
		t.Fatalf("filling the memory: %v", err)
	}
	if kept := d.number("DBSIZE"); kept >= fillerCount {
		t.Fatalf("memory is not full: none of %d keys was evicted", kept)
	}
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		for i := fillerCount; t.Context().Err() == nil; i += batch {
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
	d.t.Helper()
	app := d.start(dir, env, name, args...)
	app.awaitRounds(5)
	d.failOver(app, 5)
}

// start starts the application with one instance per node.
func (d *deployment) start(dir string, env []string, name string, args ...string) *program {
	d.t.Helper()
	addrs := []string{d.addr}
	for _, f := range d.survivors {
		addrs = append(addrs, f.addr)
	}
	return run(d.t, dir, append(env, "REDIS="+strings.Join(addrs, ",")), name, args...)
}

// failOver kills and restarts a leader under the application, and stops the application after further rounds.
func (d *deployment) failOver(app *program, rounds int) {
	t := d.t
	t.Helper()
	d.killLeader()
	if err := d.cluster.AwaitHealthy(patience); err != nil {
		t.Fatal(err)
	}
	app.awaitRounds(rounds)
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
