package shard

import (
	"context"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/store"
)

// This file presents the log and its partitions to package memory. admission.go does the same
// for batches, and evict.go logs the evictions that the package requests.

// longTransaction is how long, in ms, a transaction may hold a partition before others evict in its place.
const longTransaction = 20

func (l *Log) newMemoryController() *memory.Controller {
	return memory.New(memory.Options{Keyspace: l.host.Keyspace, Host: memoryHost{l}, Origin: l.host.Origin(), MaxWait: l.o.Timeout / 2,
		Clock: l.host.Clock.Millis, Joining: l.o.Joining, ReportKind: host.CastUsage, LegacyReportKind: host.CastMemory})
}

// Backlog returns the bytes by which this node's replicas will grow when they catch up with their
// leaders. The leaders already count these bytes against the node's memory.
func (l *Log) Backlog() int64 { return l.memory.Backlog() }

// SetMaxMemory changes the keyspace's maxmemory and reports it to the other nodes.
func (l *Log) SetMaxMemory(bytes int64) { l.memory.SetMaxMemory(bytes) }

// BoundChanged reports a new maxmemory to the other nodes immediately, so that it applies to
// every write that this node forwards from now on.
func (l *Log) BoundChanged() { l.memory.Broadcast() }

// Full reports whether a write that needs memory would be refused. It is for commands that are
// checked without a leader: those that MULTI queues, scripts, and the server's own. With several
// partitions it returns false, because only the leader can tell.
func (l *Log) Full() bool { return l.host.Layout().Single() && l.AnyFull() }

// AnyFull reports whether any partition would refuse a write that needs memory.
func (l *Log) AnyFull() bool { return l.memory.AnyFull() }

// PrepareResync waits until evictions have made room on a node for its new replica of partition p.
func (l *Log) PrepareResync(ctx context.Context, p int, to cluster.NodeID) error {
	return l.memory.PrepareResync(ctx, p, to)
}

// reportedKeyAges estimates the ages of a partition's keys from the report of its leader.
func (l *Log) reportedKeyAges(p int) store.KeyAges {
	var bytes int64
	var coldness uint64
	l.memory.Inspect(func(plan memory.Plan) { bytes, coldness = plan.Reported(p) })
	return l.host.Keyspace.EstimateKeyAges(bytes, coldness, l.host.Clock.Millis())
}

// memoryHost implements memory.Host.
type memoryHost struct{ l *Log }

func (h memoryHost) Partition(p int) memory.Partition { return memoryPartition{h.l.parts[p]} }
func (h memoryHost) Flush()                           { h.l.groupCommit.soon() }

func (h memoryHost) EvictionPaused(now int64) bool {
	return h.l.host.Keyspace.Pacer().Delay(time.UnixMilli(now))
}
func (h memoryHost) ExpiryFreesMemory(now int64) bool { return h.l.expiryFreesMemory(now) }

// memoryPartition implements memory.Partition.
type memoryPartition struct{ pt *partition }

func (m memoryPartition) Leads() bool              { return m.pt.Leads() }
func (m memoryPartition) Evict(x *memory.Eviction) { m.pt.push(m.pt.newEviction(x), false) }

func (m memoryPartition) CanEvict(now int64) bool {
	if since := m.pt.since.Load(); since != 0 && now-since > longTransaction {
		return false
	}
	return m.pt.state.get().log != logFull
}

func (m memoryPartition) LockQueue() memory.Queue {
	m.pt.mu.Lock()
	return lockedQueue(m)
}

// lockedQueue implements memory.Queue for a partition whose mu is held.
type lockedQueue struct{ pt *partition }

func (q lockedQueue) Unlock() { q.pt.mu.Unlock() }

func (q lockedQueue) SizeBeforeTx() (bytes int64, running bool) {
	if s := q.pt.speculated.Load(); s != nil && s.alone {
		return s.sizeBefore, true
	}
	return 0, false
}

func (q lockedQueue) Pending(prefix string) (waiting, applying int64) {
	waiting = pendingBytes(q.pt.queued, prefix)
	for _, pr := range q.pt.inflight {
		switch {
		case pr.speculation != nil: // the keyspace already has them
		case pr.applying:
			applying += pendingBytes(pr.batches, prefix)
		default:
			waiting += pendingBytes(pr.batches, prefix)
		}
	}
	return waiting, applying
}

// pendingBytes returns by how much batches will change the size of a group.
func pendingBytes(list []*batch, prefix string) (bytes int64) {
	for _, b := range list {
		bytes += b.admitted.BytesOf(prefix)
		if prefix == "" {
			for _, p := range b.admitted.Prefixes {
				bytes -= p.Bytes
			}
		}
		if b.evict != nil && b.evict.Prefix == prefix {
			bytes -= b.evict.Freed()
		}
	}
	return bytes
}
