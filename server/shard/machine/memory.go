package machine

import (
	"context"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
)

// Backlog returns the bytes by which this node's replicas will grow when they catch up with their
// leaders. The leaders already count these bytes against the node's memory.
func (m *Machine) Backlog() int64 { return m.memory.Backlog() }

// SetMaxMemory changes the keyspace's maxmemory and reports it to the other nodes.
func (m *Machine) SetMaxMemory(bytes int64) { m.memory.SetMaxMemory(bytes) }

// BoundChanged reports a new maxmemory to the other nodes immediately, so that it applies to
// every write that this node forwards from now on.
func (m *Machine) BoundChanged() { m.memory.Broadcast() }

// Full reports whether a write that needs memory would be refused. It is for commands that are
// checked without a leader: those that MULTI queues, scripts, and the server's own. With several
// partitions it returns false, because only the leader can tell.
func (m *Machine) Full() bool { return m.host.Layout().Total() == 1 && m.AnyFull() }

// AnyFull reports whether any partition would refuse a write that needs memory.
func (m *Machine) AnyFull() bool { return m.memory.AnyFull() }

// PrepareResync waits until evictions have made room on a node for its new replica of partition p.
func (m *Machine) PrepareResync(ctx context.Context, p int, to cluster.NodeID) error {
	return m.memory.PrepareResync(ctx, p, to)
}

// SetRebuildEvicts sets whether keys are evicted to make a replica fit into a node.
func (m *Machine) SetRebuildEvicts(evicts bool) { m.rebuildEvicts.Store(evicts) }

// Pressure returns how the floors of all nodes affect this one.
func (m *Machine) Pressure() budget.Pressure { return m.memory.Pressure() }

// RequestRelief asks the cluster to take leaders or replicas from this node, until the next call.
func (m *Machine) RequestRelief(r cluster.Relief) { m.relief.Store(uint32(r)) }

// FloorState returns what the placement of replicas must know about this node's floor.
func (m *Machine) FloorState() cluster.FloorState {
	ks := m.host.Keyspace
	return cluster.FloorState{Bytes: ks.Floor(), Crowded: ks.Crowded(), Relief: cluster.Relief(m.relief.Load()), RebuildEvicts: m.rebuildEvicts.Load()}
}

// PerformEvictions does nothing, because leaders evict before they propose.
func (m *Machine) PerformEvictions(int64) engine.EvictStatus { return engine.EvictOK }

// EnforceQuotas does nothing, because leaders enforce quotas before they propose.
func (m *Machine) EnforceQuotas(int64, int, *command.Command, [][]byte) (engine.EvictStatus, string) {
	return engine.EvictOK, ""
}

// Expire does nothing, because ExpireAll deletes expired data.
func (m *Machine) Expire(int64) (more bool) { return false }

// Maintain compacts and releases abandoned captures, and evicts nothing.
func (m *Machine) Maintain(now int64) (more bool) {
	m.host.Keyspace.ExpireCaptures(now)
	return m.host.Engine.Compact(now)
}

// memoryHost implements memory.Host.
type memoryHost struct {
	*expirer
	rounds *host.Rounds
}

func (h memoryHost) Partition(p int) memory.Partition { return h.replicas[p].Memory() }
func (h memoryHost) Flush()                           { h.rounds.Soon() }

func (h memoryHost) EvictionPaused(now int64, needed bool) bool {
	pacer := h.host.Keyspace.Pacer()
	if needed {
		return pacer.Delay(time.UnixMilli(now))
	}
	_, paused := pacer.State()
	return paused
}
