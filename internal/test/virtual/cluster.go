// Package virtual has the parts that servers need to run inside synctest.Test: in-memory client
// ports, and the settings of a node on a simulated bus. Files remain real.
//
// System tests use it through testcluster.RunVirtual. It does not import package server, so that
// the internal tests of that package can use it too.
package virtual

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// Flags returns the flags that a server needs to accept clients on Ports.
func Flags() []string { return []string{"--bind", "127.0.0.1", "--protected-mode", "no", "--save", ""} }

// ClusterFlags returns the additional flags of a cluster node.
func ClusterFlags(id cluster.NodeID) []string {
	// A resync holds a stripe's lock while it waits for data, and virtual time cannot pass while a goroutine
	// waits for a lock. The sender must therefore never sleep, so its rate is unlimited.
	return []string{"--node-id", string(id), "--drain-timeout", "0", "--fill-rate", "0"}
}

// Healthy reports whether the node is ready and sees each partition with a leader and exactly that
// many replicas, all of them voters. A cache partition has at most two.
func Healthy(node *cluster.Node, replicas int) bool {
	topology := node.Topology()
	for number, p := range topology.All() {
		want := replicas
		if topology.Layout().KindOf(number) == layout.Cache {
			want = min(replicas, 2)
		}
		changing := slices.ContainsFunc(p.Replicas, func(r cluster.Replica) bool { return r.Role != meta.Voter })
		if p.Leader == "" || len(p.Replicas) != want || changing {
			return false
		}
	}
	ready, _ := node.Ready()
	return ready && len(topology.Partitions) > 0
}

// AwaitTimeouts lets the calls between stopped nodes time out, because no goroutine may outlive synctest.Test.
func AwaitTimeouts() { time.Sleep(time.Minute) }
