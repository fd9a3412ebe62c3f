package route

import (
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/shard/replica"
)

// caller is another node that forwards batches to this one, from its first batch until it fails.
type caller struct {
	link        replica.Link
	incarnation uint64       // the latest that the topology has shown, or 0; owned by Tick
	silent      int          // consecutive ticks in which it has not responded; owned by Tick
	blocking    atomic.Int64 // its unanswered blocking calls
}

// callers maps node IDs to *caller.
type callers struct{ sync.Map }

// silentTicks extends the 410 ms after which a node counts as unresponsive to the failure timeout of the bus.
const silentTicks = 3

func (cs *callers) of(node cluster.NodeID) *caller {
	c, found := cs.Load(node)
	if !found {
		c, _ = cs.LoadOrStore(node, new(caller))
	}
	return c.(*caller)
}

// dropCaller withdraws the requests of a node that can no longer receive their replies.
func (rt *Router) dropCaller(node cluster.NodeID) {
	if c, found := rt.callers.LoadAndDelete(node); found {
		c.(*caller).link.Close(rt.replicas)
	}
}

// checkCallers drops the callers that have failed although their connections are open. That happens if a node hangs,
// or if its calls are relayed.
func (rt *Router) checkCallers() {
	rt.callers.Range(func(key, value any) bool {
		node, c, restarted := key.(cluster.NodeID), value.(*caller), false
		if info, found := rt.host.Cluster.Topology().Node(node); found {
			restarted, c.incarnation = c.incarnation != 0 && c.incarnation != info.Incarnation, info.Incarnation
		}
		if c.silent++; c.blocking.Load() == 0 || rt.host.Cluster.Responds(node) {
			c.silent = 0
		}
		if restarted || c.silent >= silentTicks {
			rt.dropCaller(node)
		}
		return true
	})
}
