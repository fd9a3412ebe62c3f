package shard

import (
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/shard/budget"
	"github.com/cachedserver/cached/server/store"
)

// measurement is what the planner was last told about a partition that this node leads.
type measurement struct {
	usage  []budget.Usage // guarded by memory.mu
	stored atomic.Int64   // bytes in all groups
}

// updatePlanner gives the planner a new measurement. It waits for no stripe, and must be called
// with memory.mu held. It returns true while some members read only the earlier report format.
func (l *Log) updatePlanner() (legacy bool) {
	m := &l.memory
	ranked, limits := m.planner.Tight(), m.planner.Limits()
	local := l.measure(ranked)
	m.planner.Update(local)
	if !ranked && m.planner.Tight() {
		local = l.measure(true)
		m.planner.Update(local)
	}
	if limits > 0 || m.planner.Limits() > 0 {
		m.updates.Add(1)
	}
	m.tolerance.Store(m.planner.Tolerance())
	var backlog int64
	for _, p := range local.Followed {
		reported, _ := m.planner.Reported(p.ID)
		backlog += max(reported-l.ks.PartitionSize(p.ID), 0)
	}
	m.backlog.Store(backlog)
	l.publishQuotas(local)
	return local.Legacy
}

// Backlog returns the bytes by which this node's replicas will grow when they catch up with their
// leaders. The leaders already count these bytes against the node's memory.
func (l *Log) Backlog() int64 { return l.memory.backlog.Load() }

// measure describes this node. Asking a policy for its victim reorders its queues, so the
// coldness is measured only if ranked is set.
func (l *Log) measure(ranked bool) budget.Local {
	local := budget.Local{Now: nowMs(), Topology: l.cluster.Topology(), Groups: l.ks.Groups(),
		MaxMemory: l.ks.MaxMemory(), Legacy: l.cluster.Feature() < meta.FeatureRelease6}
	local.Capacity = l.ks.Capacity() - budget.Margin(local.MaxMemory, l.ks.Charged(), l.ks.Evicts())
	for p, part := range local.Topology.Partitions {
		switch pt := &l.parts[p]; {
		case pt.leads.Load():
			usage, deleted := pt.measureLed(local.Groups, local.Now)
			local.Capacity += deleted // the savepoint's memory is part of the partition's size already
			pt.addEvictable(usage, local.Groups)
			pt.addColdness(usage, ranked, local.Now)
			local.Led = append(local.Led, budget.Partition{ID: p, Groups: usage})
		case budget.Stores(l.cluster.ID(), part):
			usage := pt.storedUsage(local.Groups)
			pt.addEvictable(usage, local.Groups)
			local.Followed = append(local.Followed, budget.Partition{ID: p, Groups: usage})
		}
	}
	return local
}

// storedUsage returns the stored bytes of each group. It takes no lock.
func (pt *partition) storedUsage(groups []store.Group) []budget.Usage {
	usage := make([]budget.Usage, len(groups))
	usage[0].Stored = pt.log.ks.PartitionSize(pt.p)
	pt.measured.stored.Store(usage[0].Stored)
	for i := 1; i < len(groups); i++ {
		usage[i] = budget.Usage{Prefix: groups[i].Prefix, Stored: pt.log.ks.PrefixBytes(pt.p, groups[i].Prefix)}
		usage[0].Stored -= usage[i].Stored
	}
	return usage
}

// measureLed returns the stored and the pending bytes of each group. They include the bytes that a
// cross-partition transaction has deleted, because every replica keeps those until the commit.
//
// The keyspace holds an unknown part of an entry that is being applied. Counting a large entry
// twice would evict too much, and omitting it would admit too much. So a group keeps its
// previous size, as far as that entry can explain the difference.
func (pt *partition) measureLed(groups []store.Group, now int64) (usage []budget.Usage, deleted int64) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	usage = pt.storedUsage(groups)
	if s := pt.speculated.Load(); s != nil && s.alone {
		deleted = max(s.sizeBefore-pt.measured.stored.Load(), 0)
		usage[0].Pending = deleted
	}
	for i := range usage {
		u, applying := &usage[i], int64(0)
		u.Pending += pendingBytes(pt.queued, u.Prefix)
		for _, pr := range pt.inflight {
			switch {
			case pr.effects: // the keyspace already has them
			case pr.applying:
				applying += pendingBytes(pr.batches, u.Prefix)
			default:
				u.Pending += pendingBytes(pr.batches, u.Prefix)
			}
		}
		if pt.evictionStalled(now) {
			u.Pending = max(u.Pending, 0) // the victims may never be deleted
		}
		if j := slices.IndexFunc(pt.measured.usage, func(was budget.Usage) bool { return was.Prefix == u.Prefix }); j >= 0 {
			u.Pending += min(max(pt.measured.usage[j].Size()-u.Size(), min(applying, 0)), max(applying, 0))
		}
	}
	pt.measured.usage = usage
	return usage, deleted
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
		if b.evict != nil && b.evict.prefix == prefix {
			bytes -= b.evict.freed.Load()
		}
	}
	return bytes
}

func (pt *partition) addEvictable(usage []budget.Usage, groups []store.Group) {
	for i, g := range groups {
		if g.Evicts {
			usage[i].Evictable = max(usage[i].Stored-pt.log.ks.Protected(pt.p, g.Prefix), 0)
		}
	}
}

func (pt *partition) addColdness(usage []budget.Usage, ranked bool, now int64) {
	if pt.cannotEvict(now) {
		return
	}
	for i := range usage {
		u := &usage[i]
		if u.Coldness = budget.Unranked; !ranked || u.Evictable == 0 {
			continue
		}
		if u.Coldness = pt.log.ks.Coldness(pt.p, u.Prefix); u.Coldness == 0 && u.Pending == 0 && pt.evictions.Load() == 0 {
			u.Evictable = 0 // no policy knows these bytes, for example the marks of mirrored keys
		}
	}
}

// noteSize wakes memoryLoop if an entry has changed the partition's size noticeably. Admission
// does not foresee deletions or the effects of scripts.
func (pt *partition) noteSize() {
	change := pt.log.ks.PartitionSize(pt.p) - pt.measured.stored.Load()
	if max(change, -change) >= pt.log.memory.tolerance.Load() {
		signal(pt.log.memory.wake)
	}
}
