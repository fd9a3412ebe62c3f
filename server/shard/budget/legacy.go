package budget

import (
	"encoding/binary"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/reserve"
)

// During a rolling upgrade from a release before meta.FeatureRelease6, nodes exchange only
//
//	free bytes u64 | reserve u64
//
// Each leader then uses an equal share of a node's free bytes, each partition contributes an
// equal share of a quota, and leaders evict only for their own shares.

// legacyUnlimited is reported as the free bytes of a node without a maxmemory.
const legacyUnlimited = 1 << 62

type legacyReport struct {
	free, reserve int64
	stored        []int64 // by partition, at the first Update after the report
}

// ReceiveLegacy is Receive for a report in the format of earlier releases.
func (pl *Planner) ReceiveLegacy(from cluster.NodeID, body []byte, now int64) error {
	d := pack.Reader{Rest: body}
	r := &legacyReport{free: int64(d.U64()), reserve: int64(d.U64())}
	if d.Bad {
		return errMalformed
	}
	n := pl.node(from)
	n.legacy, n.heardAt = r, now
	return nil
}

// LegacyReports is Reports in the format of earlier releases. dataset is the size of this node's keyspace.
func (pl *Planner) LegacyReports(dataset int64) (list []Message) {
	r := &legacyReport{free: pl.local.Capacity - dataset, reserve: reserve.LegacyEvictAhead.Of(pl.local.MaxMemory)}
	if pl.local.MaxMemory == 0 {
		r.free = legacyUnlimited
	}
	pl.self.legacy = r
	body := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(r.free)), uint64(r.reserve))
	for _, member := range pl.local.Topology.Nodes {
		if member.ID != pl.self.id {
			list = append(list, Message{member.ID, body})
		}
	}
	return list
}

// legacyLimit returns this leader's share of a node's memory.
func (pl *Planner) legacyLimit(n *node) limit {
	r := n.legacy
	if r.stored == nil {
		r.stored = make([]int64, len(pl.parts))
		for id, p := range pl.parts {
			for _, u := range p.groups {
				r.stored[id] += u.Stored
			}
		}
	}
	l, leaders := limit{covers: pl.storedOn(n.id), largest: reserve.Eviction.Min()}, map[cluster.NodeID]bool{}
	for p, part := range pl.local.Topology.Partitions {
		if l.covers[p] {
			leaders[part.Leader] = true
		}
		if l.covers[p] = l.covers[p] && pl.parts[p].leader == pl.self; l.covers[p] {
			l.size += r.stored[p]
		}
	}
	shares := int64(max(len(leaders), 1))
	l.size, l.reserve = l.size+r.free/shares, r.reserve/shares
	return l
}

// legacyQuota restricts covers to the partitions that this node leads, and returns their share of a quota.
func (pl *Planner) legacyQuota(size int64, covers []bool) int64 {
	var all, led int64
	for p := range covers {
		if covers[p] {
			all++
		}
		if covers[p] = covers[p] && pl.parts[p].leader == pl.self; covers[p] {
			led++
		}
	}
	return size / max(all, 1) * led
}
