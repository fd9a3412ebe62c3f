package machine

import (
	"encoding/binary"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
)

// roomySampleTicks is the interval between samples while nothing is about to be evicted.
const roomySampleTicks = 10

func (m *Machine) mayEvictSoon() bool {
	limit := m.host.Keyspace.MaxMemory()
	return m.host.Keyspace.Evicts() && (m.memory.Limited() || limit > 0 && m.host.Keyspace.Dataset() > reserve.HalfFull.Of(limit))
}

// sendAccessSamples sends samples of a leader's reads, so that its successor does not evict the hottest keys. Followers
// report theirs under any policy, because the leader also answers OBJECT IDLETIME. Each node gets one message:
//
//	(partition uvarint | length uvarint | 32 bits of the hash of each)*
func (m *Machine) sendAccessSamples() {
	topo := m.host.Cluster.Topology()
	bodies := map[cluster.NodeID][]byte{}
	var frags []uint32
	var one []byte
	for p := range topo.All() {
		leads := m.replicas[p].Leads()
		if leads {
			frags = m.host.Keyspace.AccessSamples(p, frags[:0])
		} else {
			frags = m.host.Keyspace.FollowerReads(p, frags[:0])
		}
		if len(frags) == 0 {
			continue
		}
		one = binary.AppendUvarint(binary.AppendUvarint(one[:0], uint64(p)), uint64(4*len(frags)))
		for _, frag := range frags {
			one = binary.LittleEndian.AppendUint32(one, frag)
		}
		for _, peer := range topo.Partitions[p].Replicas {
			if peer.Node != m.host.Cluster.ID() && (leads || peer.Node == topo.Partitions[p].Leader) {
				bodies[peer.Node] = append(bodies[peer.Node], one...)
			}
		}
	}
	// order: the messages are independent.
	for node, body := range bodies {
		m.host.Cast(node, host.CastAccessSamples, body)
	}
}

func (m *Machine) serveAccessSamples(_ cluster.NodeID, body []byte, _ func([]byte)) {
	d := pack.Reader{Rest: body}
	var frags []uint32
	for d.More() {
		p := d.Uvarint()
		list := d.Bytes()
		if d.Bad || !m.host.Layout().Has(int(p)) {
			return
		}
		frags = frags[:0]
		for ; len(list) >= 4; list = list[4:] {
			frags = append(frags, binary.LittleEndian.Uint32(list))
		}
		m.replicas[p].ApplyAccessSamples(frags)
	}
}
