package testcluster

import (
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/internal/test/virtual"
	"github.com/cachedserver/cached/server"
)

// latency is the one-way delay of connections in virtual time. Without it, no command would be in
// flight when a test wakes up to inject a fault.
const latency = 500 * time.Microsecond

// virtualPorts holds the client ports while RunVirtual runs. Its test is the only one in the process.
var virtualPorts atomic.Pointer[virtual.Ports]

// RunVirtual runs test in its own process and in virtual time, with an empty cluster on a simulated
// network. Time passes only while all goroutines wait, so a busy machine cannot cause an election
// or a timeout. Call it once, as the last statement of a top-level test.
//
// The test connects with Dial or harness.DialWire. It cannot use sockets, other processes, t.Run,
// or a script that runs until it is killed. The servers do not use their event loops.
// A loop that polls without sleeping stops the clock, so use Await.
func RunVirtual(t *testing.T, test func(*testing.T, *InProcess)) {
	t.Helper()
	if suite.RunsAlone(t) {
		return
	}
	ports := new(virtual.Ports)
	virtualPorts.Store(ports)
	defer virtualPorts.Store(nil)
	synctest.Test(t, func(t *testing.T) {
		network := sim.New(sim.Options{})
		t.Cleanup(func() {
			network.Close()
			virtual.AwaitTimeouts()
		})
		test(t, &InProcess{T: t, Network: network, Options: server.Options{Listen: ports.Listen, OpenBus: network.Open}})
	})
}

// Dial connects to a client port: in memory inside RunVirtual, and otherwise by TCP.
func Dial(addr string) (net.Conn, error) {
	ports := virtualPorts.Load()
	if ports == nil {
		return net.Dial("tcp", addr)
	}
	l := ports.Find(addr)
	if l == nil {
		return nil, fmt.Errorf("no virtual node listens on %s", addr)
	}
	return l.DialBuffered(latency), nil
}

// virtualFlags returns the flags of a new server. A server that reuses a directory keeps its node ID.
func (c *InProcess) virtualFlags(dir string) []string {
	i := slices.Index(c.dirs, dir)
	if i < 0 || dir == "" {
		i, c.dirs = len(c.dirs), append(c.dirs, dir)
	}
	return append(virtual.Flags(), virtual.ClusterFlags(cluster.NodeID(fmt.Sprint("n", i+1)))...)
}

// balanced reports whether the nodes agree on the leaders, and their shares of the durable partitions differ by
// at most one. If there is a Sentinel master, it must lead an unsplit cache.
func (c *InProcess) balanced() bool {
	first := c.Nodes[0].Node().Topology()
	var led []int
	for _, srv := range c.Nodes {
		for p, partition := range srv.Node().Topology().Partitions {
			if p >= len(first.Partitions) || partition.Leader != first.Partitions[p].Leader {
				return false
			}
		}
		share := 0
		for p := range first.Layout().Durable().All() {
			if first.Partitions[p].Leader == srv.Node().ID() {
				share++
			}
		}
		led = append(led, share)
	}

	cache, master := first.Layout().Cache(), c.Nodes[0].Node().Meta().Designated.Node
	if cache.Count() == 1 && master != "" && first.Partition(cache.First()).Leader != master {
		return false
	}
	return slices.Max(led)-slices.Min(led) <= 1
}

// setBusLatency sets the delay between virtual nodes. It must be zero during a resync: see virtual.ClusterFlags.
func (c *InProcess) setBusLatency(d time.Duration) {
	if c.Network != nil {
		c.Network.Set(sim.Options{MinDelay: d})
	}
}
