package testcluster

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/internal/test/virtual"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

// InProcess is a cluster whose servers run inside the test's process, where the race detector sees
// them and the test can call their Go API. The test must use RunVirtual or start with suite.RunsAlone.
// Tests of memory limits, signals or crashes need a Cluster.
type InProcess struct {
	T     testing.TB
	Nodes []*server.Server // a test removes the nodes that it closes

	// Options applies to the servers created afterwards. A long Heartbeat keeps leaders in place on
	// a busy machine. Without a Logger, servers log to standard error only if CACHED_LOG is set.
	Options server.Options

	// Network is the simulated network between the nodes inside RunVirtual, and otherwise nil.
	Network *sim.Sim

	dirs []string // the directory argument of each virtual node
}

// RunInProcess returns a started three-node cluster.
func RunInProcess(t testing.TB, args ...string) *InProcess {
	t.Helper()
	c := &InProcess{T: t}
	c.Start(3, args...)
	return c
}

// Run runs a subtest on the cluster, so that several tests can share it. Virtual time does not allow
// subtests, so there it logs the name and calls test.
func (c *InProcess) Run(name string, test func(*testing.T, *InProcess)) {
	parent := c.T.(*testing.T)
	if c.Network != nil {
		parent.Log("part", name)
		test(parent, c)
		return
	}
	parent.Run(name, func(t *testing.T) {
		c.T = t
		test(t, c)
	})
	c.T = parent
}

// Start creates a cluster and waits until every node has a replica of every partition.
// In virtual time, it also waits until the leaders are balanced.
func (c *InProcess) Start(nodes int, args ...string) {
	c.T.Helper()
	c.Add(append([]string{"--cluster-enabled", "yes"}, args...)...)
	for range nodes - 1 {
		c.Add(append([]string{"--join", c.BusAddr(0)}, args...)...)
	}
	c.Await("all partitions have a leader and their replicas", func() bool { return c.Healthy(nodes) })
	if c.Network != nil {
		c.Await("balanced leaders", func() bool { return c.Healthy(nodes) && c.balanced() })
		c.setBusLatency(latency)
	}
}

// Add is Listen followed by Join. The flags must include --cluster-enabled or --join.
func (c *InProcess) Add(args ...string) *server.Server {
	c.T.Helper()
	srv := c.Listen("", args...)
	c.Join(srv)
	return srv
}

// Listen creates a server that accepts clients but has not joined a cluster. If dir is not empty,
// the node keeps its identity there. The default maxmemory is generous because every server counts
// the shared Go heap as its own. Leaders do not follow the traffic by default, because tests choose keys by their leader.
func (c *InProcess) Listen(dir string, args ...string) *server.Server {
	c.T.Helper()
	if !suite.IsAlone() {
		c.T.Fatal("a test with cluster nodes in its process must start with suite.RunsAlone")
	}
	if c.Network != nil {
		args = append(c.virtualFlags(dir), args...)
	}
	cfg := config.New()
	args = append([]string{"--port", "1", "--http-port", "0", "--maxmemory", "1gb", "--maxmemory-policy", "noeviction",
		"--enable-debug-command", "yes", "--partitions", "16", "--dir", c.T.TempDir(), "--drain-timeout", "0",
		"--leaders-follow-traffic", "no", "--save", ""}, args...)
	if err := cfg.Load(args, nil, nil); err != nil {
		c.T.Fatal(err)
	}
	o := c.Options
	o.AnyPort, o.ClusterDir = true, dir
	if o.Logger == nil {
		o.Logger = defaultLogger()
	}
	srv, err := server.New(cfg, o)
	if err != nil {
		c.T.Fatal(err)
	}
	if err := srv.Listen(); err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(func() {
		CloseServers(time.Second, srv)
		if s := srv.Reservations(); s.Reservations != 0 {
			c.T.Errorf("memory is still reserved: %+v", s)
		}
	})
	return srv
}

func defaultLogger() *slog.Logger {
	out := io.Discard // records are still formatted, so the race detector sees their arguments
	if os.Getenv("CACHED_LOG") != "" {
		out = os.Stderr
	}
	return slog.New(slog.NewTextHandler(out, nil))
}

// Join has a server from Listen create or join its cluster, and appends it to Nodes.
func (c *InProcess) Join(srv *server.Server) {
	c.T.Helper()
	c.setBusLatency(0)
	if err := srv.OpenCluster(); err != nil {
		c.T.Fatal(err)
	}
	c.Nodes = append(c.Nodes, srv)
}

// CloseServers shuts servers down, gracefully until the timeout.
func CloseServers(timeout time.Duration, servers ...*server.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, srv := range servers {
		_ = srv.Close(ctx) // an incomplete handover is acceptable
	}
}

// BusAddr returns the address at which other nodes join node i.
func (c *InProcess) BusAddr(i int) string {
	c.T.Helper()
	if c.Network != nil {
		return c.Network.Addr(c.Nodes[i].Node().ID())
	}
	node, busPort := c.Nodes[i].Node(), 0
	c.Await("a bus port", func() bool {
		for _, n := range node.Topology().Nodes {
			if n.ID == node.ID() {
				busPort = n.BusPort
			}
		}
		return busPort != 0
	})
	return fmt.Sprint("127.0.0.1:", busPort)
}

// Await polls until ok returns true. After Timeout it logs each node's view and fails the test.
func (c *InProcess) Await(what string, ok func() bool) {
	c.T.Helper()
	if poll(Timeout, 10*time.Millisecond, ok) {
		return
	}
	for _, srv := range c.Nodes {
		if n := srv.Node(); n != nil {
			_, why := n.Ready()
			c.T.Logf("%s (%s): %+v", n.ID(), why, n.Topology().Partitions)
		}
	}
	c.T.Fatalf("timed out waiting for: %s", what)
}

// Healthy reports whether every node is ready and sees each partition with a leader and that many replicas.
func (c *InProcess) Healthy(replicas int) bool {
	for _, srv := range c.Nodes {
		if !virtual.Healthy(srv.Node(), replicas) {
			return false
		}
	}
	return true
}

// Leader returns the index of the node that leads the key's partition according to node 0, or -1.
func (c *InProcess) Leader(key string) int {
	topology := c.Nodes[0].Node().Topology()
	leader := topology.Partitions[topology.Layout().Durable().Of([]byte(key))].Leader
	return slices.IndexFunc(c.Nodes, func(srv *server.Server) bool { return srv.Node().ID() == leader })
}

// PartitionsLed returns the number of partitions that node i leads.
func (c *InProcess) PartitionsLed(i int) (count int) {
	node := c.Nodes[i].Node()
	for _, p := range node.Topology().Partitions {
		if p.Leader == node.ID() {
			count++
		}
	}
	return count
}
