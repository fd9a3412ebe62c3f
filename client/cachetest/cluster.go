package cachetest

import (
	"context"
	"net"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

// Cluster is several nodes in the test's process that are one cluster. Any of
// them serves every key.
type Cluster struct {
	tb     testing.TB
	base   settings
	nodes  []*node
	fabric *fabric
}

// node is one place in the cluster, and who stands there now.
type node struct {
	srv  *server.Server // nil: killed
	dir  string         // of all who stand here: they are one member of the cluster
	addr string         // the last one's
	bus  string
	goOn func() // ends a Pause; nil: it runs
}

// formed is how long a cluster may take to form, or to heal.
const formed = 5 * time.Minute

// NewCluster starts a cluster of so many nodes and waits until all partitions
// have their replicas. It is closed when the test ends. Options are as to
// NewServer; there are 16 partitions unless told otherwise.
func NewCluster(tb testing.TB, nodes int, options ...Option) *Cluster {
	tb.Helper()
	c := &Cluster{tb: tb, base: plain(), fabric: newFabric()}
	c.base.args = append(c.base.args, "--cluster-enabled", "yes", "--partitions", "16", "--drain-timeout", "0")
	for _, set := range options {
		set(&c.base)
	}
	for range nodes {
		c.nodes = append(c.nodes, &node{dir: tb.TempDir()})
	}
	tb.Cleanup(c.close) // before the dirs go, which the nodes write into
	for i := range nodes {
		c.start(i)
	}
	c.WaitReady()
	return c
}

// start puts a process at a place: it begins the cluster when it is the first,
// and joins it through those that live else, or comes back to it.
func (c *Cluster) start(i int) {
	c.tb.Helper()
	n := c.nodes[i]
	args := append(append([]string(nil), c.base.args...), "--dir", n.dir)
	if zones := c.base.zones; len(zones) > 0 {
		args = append(args, "--zone", zones[i%len(zones)])
	}
	if join := c.buses(); join != "" {
		args = append(args, "--join", join)
	}
	cfg := config.New()
	if err := cfg.Load(args, nil, nil); err != nil {
		c.tb.Fatalf("cachetest: %v", err)
	}
	srv, err := server.New(cfg, server.Options{
		Logger: c.base.logger, AnyPort: true, ClusterDir: filepath.Join(n.dir, "cluster"), OpenBus: c.fabric.open(i),
	})
	if err != nil {
		c.tb.Fatalf("cachetest: %v", err)
	}
	n.srv = srv
	if err := srv.Listen(); err != nil {
		c.tb.Fatalf("cachetest: %v", err)
	}
	n.addr = srv.Addr()
	if err := srv.OpenCluster(); err != nil {
		c.tb.Fatalf("cachetest: %v", err)
	}
	c.await("the node's bus address", func() bool { n.bus = busOf(srv); return n.bus != "" })
}

// busOf is where a node's bus listens, "" while it is not known.
func busOf(srv *server.Server) string {
	self := srv.Node().ID()
	for _, n := range srv.Node().Topology().Nodes {
		if n.ID == self && n.BusPort != 0 {
			return net.JoinHostPort("127.0.0.1", strconv.Itoa(n.BusPort))
		}
	}
	return ""
}

// buses are the buses of those that live, as --join wants them.
func (c *Cluster) buses() (list string) {
	for _, n := range c.nodes {
		if n.srv == nil || n.bus == "" {
			continue
		}
		if list != "" {
			list += ","
		}
		list += n.bus
	}
	return list
}

// Len is the number of places.
func (c *Cluster) Len() int { return len(c.nodes) }

// Addr is the address of node i, or the last it had.
func (c *Cluster) Addr(i int) string { return c.nodes[i].addr }

// URL has the addresses of the nodes that live, for client.Dial.
func (c *Cluster) URL() string {
	url := "redis://"
	for _, n := range c.nodes {
		if n.srv == nil {
			continue
		}
		if url != "redis://" {
			url += ","
		}
		url += n.addr
	}
	return url
}

// Client dials the cluster, by way of any of its nodes; the client is closed
// when the test ends, before the cluster is.
func (c *Cluster) Client(options ...client.Option) *client.Client {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	options = append([]client.Option{client.WithRouting(client.Single)}, options...)
	out, err := client.Dial(ctx, c.URL(), options...)
	if err != nil {
		c.tb.Fatalf("cachetest: %v", err)
	}
	c.tb.Cleanup(func() { out.Close() })
	return out
}

// Kill takes node i down without letting it hand anything over.
func (c *Cluster) Kill(i int) {
	n := c.nodes[i]
	if n.srv == nil {
		return
	}
	c.Resume(i) // a stopped process can be killed
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // no patience
	n.srv.Close(ctx)
	n.srv = nil
}

// Partition cuts the link between two nodes, both ways. Clients still reach both.
func (c *Cluster) Partition(i, j int) { c.fabric.set(i, j, true) }

// Isolate cuts node i off from all others.
func (c *Cluster) Isolate(i int) {
	for j := range c.nodes {
		if j != i {
			c.Partition(i, j)
		}
	}
}

// Heal mends all links.
func (c *Cluster) Heal() {
	for i := range c.nodes {
		for j := range i {
			c.fabric.set(i, j, false)
		}
	}
}

// Pause holds all that goes from or to node i on the cluster's network, links
// staying open, until Resume: to the others it stands still as a stopped process
// does. Its clients still reach it, and get no answers that need the others.
func (c *Cluster) Pause(i int) {
	if n := c.nodes[i]; n.goOn == nil {
		n.goOn = c.fabric.stop(i)
	}
}

// Resume ends Pause.
func (c *Cluster) Resume(i int) {
	if n := c.nodes[i]; n.goOn != nil {
		n.goOn()
		n.goOn = nil
	}
}

// Restart has node i, killed before or now, come back as a process that was started
// again: the same member of the cluster, at other ports, without its values (unless
// WithDirective("appendonly", "yes") keeps them). It waits until the cluster is whole.
func (c *Cluster) Restart(i int) {
	c.tb.Helper()
	c.Kill(i)
	c.nodes[i].bus = ""
	c.start(i)
	c.WaitReady()
}

// Leader is the node that serves a key now; -1: none that lives says so.
func (c *Cluster) Leader(key string) int {
	for _, asked := range c.nodes {
		if asked.srv == nil {
			continue
		}
		topology := asked.srv.Node().Topology()
		if len(topology.Partitions) == 0 {
			continue
		}
		leader := topology.Partitions[topology.Layout().Durable().Of([]byte(key))].Leader
		for i, n := range c.nodes {
			if n.srv != nil && n.srv.Node().ID() == leader {
				return i
			}
		}
	}
	return -1
}

// WaitLeader waits until a node that lives serves the key, and returns it.
func (c *Cluster) WaitLeader(key string) int {
	c.tb.Helper()
	c.await("the leader of key "+key, func() bool { return c.Leader(key) >= 0 })
	return c.Leader(key)
}

// WaitReady waits until all nodes that live are ready: they know a leader of
// each partition, and hold what they are to hold. If all live, each partition has all
// its copies then.
func (c *Cluster) WaitReady() {
	c.tb.Helper()
	c.await("all nodes to be ready", func() bool {
		for _, n := range c.nodes {
			if n.srv != nil && !c.whole(n.srv) {
				return false
			}
		}
		return true
	})
}

func (c *Cluster) whole(srv *server.Server) bool {
	partitions := srv.Node().Topology().Durable()
	for _, p := range partitions {
		if p.Leader == "" || len(p.Replicas) < min(3, len(c.nodes)) {
			return false
		}
	}
	ready, _ := srv.Node().Ready()
	return len(partitions) > 0 && ready
}

func (c *Cluster) await(what string, is func() bool) {
	c.tb.Helper()
	for end := time.Now().Add(formed); !is(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			c.tb.Fatalf("cachetest: timed out after %v waiting for %s", formed, what)
		}
	}
}

func (c *Cluster) close() {
	for i := range c.nodes {
		c.Kill(i)
	}
}
