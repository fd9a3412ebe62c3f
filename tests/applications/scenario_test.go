// Package applications runs applications that were written for a single Redis on a cluster, and
// kills a leader meanwhile. Each instance of an application has one address, that of a forwarder,
// as behind a proxy. docs/develop/frameworks.md lists the applications and the settings that they need.
// The package also tests the examples in connecting.md, and clients that find the nodes themselves.
package applications

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestMain(m *testing.M) {
	suite.Waiting()
	code := m.Run()
	peer.Clean()
	os.Exit(code)
}

// nodes is how many the cluster has. A single one, for comparison, keeps its data on disk.
var nodes = number("APPLICATIONS_NODES", 3)

func number(variable string, or int) int {
	if n, err := strconv.Atoi(os.Getenv(variable)); err == nil {
		return n
	}
	return or
}

// scenario is an application's route to the cluster, and the node failure that it must survive.
type scenario struct {
	t       *testing.T
	cluster *testcluster.Cluster
	victim  *testcluster.Node // the node to kill if there are several partitions
	spared  *testcluster.Node // the application's node, if it must not be killed
	*forwarder

	// subscribes is set for an application that uses pub/sub. Healthy nodes disconnect the subscribers to which
	// a failed node may have owed a message.
	subscribes bool
}

// onEach runs a test with an application that is connected to the node that will die, and
// with one that is connected to another node. The first sees its connections cut, the
// second only that commands take longer. With several partitions all nodes lead some, and what
// combines keys of several is committed in each.
func onEach(t *testing.T, run func(t *testing.T, s *scenario, cut bool)) {
	onEachNetwork(t, 0, run)
}

func onEachNetwork(t *testing.T, delay time.Duration, run func(t *testing.T, s *scenario, cut bool)) {
	for _, x := range []struct {
		name  string
		parts [2]string // see suite.Partitions
		cut   bool
	}{
		{"connected to the leader", [2]string{"1", "auto"}, true},
		{"connected to a follower", [2]string{"auto", "1"}, false},
		{"16 partitions on the node that dies", [2]string{"16", "16"}, true},
		{"16 partitions on another node", [2]string{"16", "16"}, false},
	} {
		t.Run(x.name, func(t *testing.T) {
			if nodes == 1 && (!x.cut || x.parts[0] == "16") {
				t.Skip("there is a single node")
			}
			t.Parallel()
			var flags []string
			if !x.cut { // otherwise the application's node becomes the leader, and no other leader is left to kill
				flags = []string{"--leaders-follow-traffic", "no"}
			}
			s := newScenario(t, delay, suite.Partitions(t, x.parts[0], x.parts[1]), x.cut, flags...)
			run(t, s, x.cut)
			if n := s.cut.Load(); !x.cut && !s.subscribes && n > 0 {
				t.Errorf("%d connections were cut", n)
			}
		})
	}
}

// newScenario starts a cluster and a forwarder. The victim leads the first partition. The forwarder
// prefers the victim if viaVictim is set, and otherwise another node. The flags override the defaults.
func newScenario(t *testing.T, delay time.Duration, partitions string, viaVictim bool, flags ...string) *scenario {
	t.Helper()
	o := testcluster.Options{Nodes: nodes, Args: []string{"--maxmemory", "128mb", "--maxmemory-policy", "noeviction"}}
	if nodes == 1 {
		o.Mode, o.Args = testcluster.Standalone, append(o.Args, "--appendonly", "yes", "--appendfsync", "always")
	} else {
		o.Args = append(o.Args, "--partitions", partitions)
	}
	o.Args = append(o.Args, flags...)
	o.Setup = newNetwork(t, delay).PlaceNode
	c := testcluster.Run(t, o)
	if err := c.AwaitSettled(patience); err != nil {
		t.Fatal(err)
	}
	leaders, err := c.Leaders()
	if err != nil {
		t.Fatal(err)
	}
	first := leaders[0].Index
	var spared *testcluster.Node
	if !viaVictim {
		first = (first + 1) % nodes
		spared = c.Node(first)
	}
	return &scenario{t, c, leaders[0], spared, forward(t, slices.Concat(c.Nodes()[first:], c.Nodes()[:first])), false}
}

// killLeader kills a leader and starts it again once other nodes have taken over.
func (s *scenario) killLeader() {
	s.t.Helper()
	s.killLeaderUntil(func() {})
}

// killLeaderUntil is like killLeader, but also waits for a function before the restart.
func (s *scenario) killLeaderUntil(wait func()) {
	s.t.Helper()
	leaders, err := s.cluster.Leaders()
	if err != nil {
		s.t.Fatal(err)
	}
	victim := s.victim
	if !slices.Contains(leaders, victim) && leaders[0] != s.spared { // the leaders have moved
		victim = leaders[0]
	}
	began := time.Now()
	victim.Kill()
	if _, err := s.cluster.Leaders(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Logf("failover took %s", time.Since(began).Round(time.Millisecond))
	wait()
	if err := victim.Start(); err != nil {
		s.t.Fatal(err)
	}
	if err := victim.AwaitListening(patience); err != nil {
		s.t.Fatal(err)
	}
}

// number asks for a number that an application has stored.
func (s *scenario) number(args ...string) int {
	s.t.Helper()
	c, err := peer.Dial(s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()
	reply, err := c.Do(args...)
	n, bad := strconv.Atoi(fmt.Sprint(reply))
	if err != nil || bad != nil {
		s.t.Errorf("%v: %v, %v", args, reply, err)
	}
	return n
}

// folder has copies of the files of an application.
func folder(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
