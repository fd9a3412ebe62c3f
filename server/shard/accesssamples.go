package shard

import (
	"encoding/binary"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
)

// Only the leader chooses what to evict, by what it knows of accesses. Others see the
// writes; of the reads it tells them some, so that who leads next does not begin with
// the keys that are wanted most. Followers tell the leader of the reads that they have served,
// under any policy, because the leader also answers OBJECT IDLETIME.

// roomySampleTicks is the interval between samples while nothing is about to be evicted.
const roomySampleTicks = 10

func (l *Log) mayEvictSoon() bool {
	limit := l.host.Keyspace.MaxMemory()
	return l.host.Keyspace.Evicts() && (l.memory.Limited() || limit > 0 && l.host.Keyspace.Dataset() > reserve.HalfFull.Of(limit))
}

// sendAccessSamples sends these samples, in one message per node:
//
//	(partition uvarint | length uvarint | 32 bits of the hash of each)*
func (l *Log) sendAccessSamples() {
	topo := l.host.Cluster.Topology()
	bodies := map[cluster.NodeID][]byte{}
	var frags []uint32
	var one []byte
	for p := range min(l.host.Layout().Count(), len(topo.Partitions)) {
		leads := l.leaders.Leads(p)
		if leads {
			frags = l.host.Keyspace.AccessSamples(p, frags[:0])
		} else {
			frags = l.host.Keyspace.FollowerReads(p, frags[:0])
		}
		if len(frags) == 0 {
			continue
		}
		one = binary.AppendUvarint(binary.AppendUvarint(one[:0], uint64(p)), uint64(4*len(frags)))
		for _, frag := range frags {
			one = binary.LittleEndian.AppendUint32(one, frag)
		}
		for _, r := range topo.Partitions[p].Replicas {
			if r.Node != l.host.Cluster.ID() && (leads || r.Node == topo.Partitions[p].Leader) {
				bodies[r.Node] = append(bodies[r.Node], one...)
			}
		}
	}
	// order: each goes by itself.
	for node, body := range bodies {
		l.host.Cluster.Cast(node, host.CastAccessSamples, body)
	}
}

func (l *Log) serveAccessSamples(_ cluster.NodeID, body []byte, _ func([]byte)) {
	d := pack.Reader{Rest: body}
	var frags []uint32
	for d.More() {
		p := d.Uvarint()
		list := d.Bytes()
		if d.Bad || !l.host.Layout().Has(int(p)) {
			return
		}
		frags = frags[:0]
		for ; len(list) >= 4; list = list[4:] {
			frags = append(frags, binary.LittleEndian.Uint32(list))
		}
		l.parts[p].applyAccessSamples(frags)
	}
}

// maxLateSamples limits the samples on a node that wait for a busy stripe.
const maxLateSamples = 32 << 10

// applyAccessSamples applies samples. A leader keeps those of busy stripes for retryAccessSamples.
func (pt *partition) applyAccessSamples(frags []uint32) {
	l := pt.log
	if !pt.Leads() {
		l.host.Keyspace.ApplyAccessSamples(pt.p, frags, l.host.Clock.Millis())
	} else if left := l.host.Keyspace.TryAccessSamples(pt.p, frags, l.host.Clock.Millis()); len(left) > 0 {
		pt.mu.Lock()
		defer pt.mu.Unlock()
		room := maxLateSamples/l.host.Layout().Count() - len(pt.lateSamples)
		pt.lateSamples = append(pt.lateSamples, left[:min(len(left), room)]...)
	}
}

func (pt *partition) retryAccessSamples() {
	pt.mu.Lock()
	frags := pt.lateSamples
	pt.lateSamples = nil
	pt.mu.Unlock()
	if len(frags) > 0 {
		pt.applyAccessSamples(frags)
	}
}
