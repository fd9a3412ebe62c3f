package replica

import (
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/store"
)

// longTransaction is how long, in ms, a transaction may hold a partition before others evict in its place.
const longTransaction = 20

// reportedKeyAges estimates the ages of a partition's keys from the report of its leader.
func (a *admission) reportedKeyAges() store.KeyAges {
	var bytes int64
	var coldness uint64
	a.controller.Inspect(func(plan memory.Plan) { bytes, coldness = plan.Reported(a.p) })
	return a.host.Keyspace.EstimateKeyAges(bytes, coldness, a.host.Clock.Millis())
}

// memoryPartition implements memory.Partition, and memory.Queue while mu is held.
type memoryPartition struct{ r *Replica }

func (m memoryPartition) Leads() bool              { return m.r.Leads() }
func (m memoryPartition) Evict(x *memory.Eviction) { m.r.Evict(x, x.End) }

func (m memoryPartition) CanEvict(now int64) bool {
	if since := m.r.runningSince.Load(); since != 0 && now-since > longTransaction {
		return false
	}
	return m.r.state.get().log != logFull
}

func (m memoryPartition) LockQueue() memory.Queue {
	m.r.mu.Lock()
	return m
}

func (m memoryPartition) Unlock() { m.r.mu.Unlock() }

func (m memoryPartition) SizeBeforeTx() (bytes int64, running bool) {
	if s := m.r.speculated.Load(); s != nil && s.locked {
		return s.sizeBefore, true
	}
	bytes = m.r.sizeBeforeClear.Load()
	return bytes, bytes > 0
}

func (m memoryPartition) Pending(prefix string) (waiting, applying int64) {
	waiting = pendingBytes(m.r.queue.queued, prefix)
	for _, pr := range m.r.queue.inflight {
		switch {
		case pr.speculation != nil: // the keyspace already has them
		case pr.applying:
			applying += pendingBytes(pr.requests, prefix)
		default:
			waiting += pendingBytes(pr.requests, prefix)
		}
	}
	return waiting, applying
}

// pendingBytes returns by how much batches will change the size of a group.
func pendingBytes(list []*Request, prefix string) (bytes int64) {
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
