package steadystate

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus/sim"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// A deployment is a standalone node or a cluster, in which the databases from 1 are caches.
type deployment struct {
	t      *testing.T
	c      *testcluster.InProcess
	admins []*harness.Wire // by node
}

// deploy starts one node, three nodes, or six nodes with a split cache.
func deploy(t *testing.T, c *testcluster.InProcess, nodes, maxMemory, databases int) *deployment {
	// Otherwise each node would count the heap of all nodes and of the model, which varies by more than its data.
	c.Options.IgnoreHeap = true

	flags := []string{"--maxmemory", strconv.Itoa(maxMemory), "--hit-ratio-prediction", "no"}
	var caches []string
	for db := range databases {
		caches = append(caches, strconv.Itoa(db+1))
	}

	if nodes == 1 {
		c.Nodes = append(c.Nodes, c.Listen("", flags...))
		for _, db := range caches {
			harness.DialWire(t, c.Nodes[0].Addr()).Run(t, "PREFIX SETDB "+db+" POLICY allkeys-adaptive")
		}
	} else {
		flags = append(flags, "--evict-db", strings.Join(caches, ","), "--partitions", "auto", "--appendfsync", "no")
		c.Start(3, flags...)
	}

	d := &deployment{t: t, c: c}
	if nodes > 3 {
		d.splitAndGrow(nodes, flags)
	}
	for node := range nodes {
		d.admins = append(d.admins, d.dial(node))
	}
	return d
}

func (d *deployment) splitAndGrow(nodes int, flags []string) {
	c, admin := d.c, d.dial(0)
	c.Await("a split cache", func() bool {
		if c.Nodes[0].Node().Topology().Layout().Cache().Count() == 1 {
			admin.Do(d.t, "NODE SPLIT")
			return false
		}
		return c.Healthy(3)
	})

	for len(c.Nodes) < nodes {
		c.Add(append(flags, "--join", c.BusAddr(0))...)
	}
	c.Await("evenly spread replicas", func() bool {
		for node := range nodes {
			if math.Abs(d.share(node)-2/float64(nodes)) > 1.0/16 {
				return false
			}
		}
		return c.Healthy(3)
	})
	time.Sleep(10 * time.Second) // the last moves end
	c.Network.Set(sim.Options{MinDelay: 500 * time.Microsecond})
}

func (d *deployment) dial(node int) *harness.Wire {
	w := harness.DialWire(d.t, d.c.Nodes[node].Addr())
	w.Conn.SetDeadline(time.Now().Add(2 * longestRun))
	return w
}

// database returns a backend that uses the nodes in turn, as an application behind a load balancer does.
// An error reply fails the test.
func (d *deployment) database(db int) backend {
	var wires []*harness.Wire
	for node := range d.c.Nodes {
		wires = append(wires, d.dial(node))
		wires[node].Run(d.t, fmt.Sprint("SELECT ", db))
	}

	turn := 0
	return func(calls ...[]string) []protocol.Reply {
		if len(calls) == 0 {
			return nil
		}
		turn++
		replies := wires[turn%len(wires)].Pipeline(d.t, calls)
		for i, r := range replies {
			if isError(r) {
				d.t.Fatalf("%.60q in database %d: %s", calls[i], db, protocol.Format(r))
			}
		}
		return replies
	}
}

func isError(r protocol.Reply) bool {
	return r.Kind == protocol.ErrorKind || slices.ContainsFunc(r.Elems, isError)
}

// share returns the fraction of the cache that a node stores.
func (d *deployment) share(node int) float64 {
	if len(d.c.Nodes) == 1 {
		return 1
	}
	id, topology := d.c.Nodes[node].Node().ID(), d.c.Nodes[0].Node().Topology()
	cache, stored := topology.Layout().Cache(), 0
	for p := range cache.All() {
		if slices.ContainsFunc(topology.Partition(p).Replicas, func(r cluster.Replica) bool { return r.Node == id }) {
			stored++
		}
	}
	return float64(stored) / float64(cache.Count())
}

// capacity returns the bytes of data that the cache has room for.
//
// A node's room is maxmemory without its overhead. It includes the free memory, so a cache that holds less than it
// could does not shrink the model. The node with the least room for its share limits the cache.
func (d *deployment) capacity() int {
	capacity := math.MaxInt
	for node, admin := range d.admins {
		share := d.share(node)
		if share == 0 {
			continue
		}

		info := string(admin.Call(d.t, "INFO", "memory").Str)
		limit, overhead := d.field(info, "maxmemory"), d.field(info, "used_memory_overhead")
		if len(d.admins) > 1 { // a cluster keeps this much free, because its evictions take time
			overhead += int(reserve.BufferGrowth.Of(int64(limit)))
		}
		capacity = min(capacity, int(float64(limit-overhead)/share))
	}
	return capacity
}

func (d *deployment) field(info, name string) (n int) {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	if _, err := fmt.Sscan(rest, &n); err != nil {
		d.t.Fatalf("%s in INFO: %v", name, err)
	}
	return n
}
