package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
)

// A node probes only its neighbors in ID order, so the cost per node does not grow with the cluster.
// Request and reply both carry a report. The other members hear from a node only while it is unhealthy.

const (
	neighborsPerSide = 2
	probeTimeout     = 2 * time.Second
	announceEvery    = time.Second
)

type healthExchange struct {
	announcedAt time.Duration // owned by healthLoop

	mu        sync.Mutex // guards the fields below
	neighbors []NodeID
	probing   map[NodeID]bool
	hint      metaHint
	hintAt    time.Duration
}

// neighborsOf returns the nodes next to self in a sorted ring that includes it.
func neighborsOf(ring []NodeID, self NodeID) (neighbors []NodeID) {
	at := slices.Index(ring, self)
	for i, id := range ring {
		if distance := (i - at + len(ring)) % len(ring); at >= 0 && i != at && min(distance, len(ring)-distance) <= neighborsPerSide {
			neighbors = append(neighbors, id)
		}
	}
	return neighbors
}

// exchangeHealth probes each neighbor that has no probe in flight, and announces an abnormal or changed state.
func (n *Node) exchangeHealth(changed bool) {
	s, x := n.Meta(), &n.exchange
	if s.Feature < meta.FeatureRelease7 {
		return
	}
	ring := slices.DeleteFunc(s.NodeIDs(), func(id NodeID) bool { return id != n.me.Node && !n.book.alive(id) })
	neighbors := neighborsOf(ring, n.me.Node)
	x.mu.Lock()
	x.neighbors = neighbors
	x.mu.Unlock()
	for _, id := range neighbors {
		n.probeHealth(id)
	}
	if now := n.Now(); changed || now-x.announcedAt >= announceEvery {
		x.announcedAt = now
		n.monitor.Retain(func(id string) bool { return s.Nodes[id] != nil })
		if changed || !n.monitor.State().Normal() || n.cpuOverload() != overload.None {
			n.announceHealth(slices.DeleteFunc(ring, func(id NodeID) bool { return id == n.me.Node || slices.Contains(neighbors, id) }))
		}
	}
}

func (n *Node) announceHealth(to []NodeID) {
	for _, id := range to {
		n.bus.Cast(id, kindHealth, n.healthMessageFor(id))
	}
}

func (n *Node) probeHealth(id NodeID) {
	if n.exchange.setProbing(id, true) {
		return
	}
	sent := n.Now()
	n.bus.Probe(id, kindHealth, n.healthMessageFor(id), probeTimeout, func(b []byte, err error) {
		defer n.exchange.setProbing(id, false)
		m, ok := decodeHealthMessage(b)
		if err != nil || !ok {
			n.monitor.Unanswered(id)
			return
		}
		now := n.Now()
		n.monitor.Answered(now, id, m.Report, now-sent)
		n.noteHealth(now, id, m)
	})
}

// setProbing records whether a probe is in flight, and returns the previous value.
func (x *healthExchange) setProbing(id NodeID, probing bool) (was bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.probing == nil {
		x.probing = map[NodeID]bool{}
	}
	was = x.probing[id]
	if x.probing[id] = true; !probing {
		delete(x.probing, id)
	}
	return was
}

func (n *Node) serveHealth(r bus.Request) {
	m, ok := decodeHealthMessage(r.Body)
	if !ok {
		r.Refuse("malformed health report")
		return
	}
	now := n.Now()
	n.monitor.Heard(now, r.From, m.Report)
	n.noteHealth(now, r.From, m)
	if r.Respondable() {
		r.Reply(n.healthMessageFor(r.From))
	}
}

func (n *Node) noteHealth(now time.Duration, from NodeID, m healthMessage) {
	n.overloads.note(now, from, m.Overload)
	if m.DiskSuspect { // the cause may be shared, and the peer must know before it relies on this node
		n.diskWatch.probeSoon()
	}
	x := &n.exchange
	x.mu.Lock()
	defer x.mu.Unlock()
	if m.Meta.Leader != "" && (m.Meta.Term >= x.hint.Term || now-x.hintAt > announceEvery) {
		x.hint, x.hintAt = m.Meta, now
	}
}

func (n *Node) healthMessageFor(id NodeID) []byte {
	m := healthMessage{Report: health.Report{State: n.monitor.State(), Incarnation: n.me.Incarnation}}
	n.exchange.mu.Lock()
	isNeighbor := slices.Contains(n.exchange.neighbors, id)
	n.exchange.mu.Unlock()
	if isNeighbor {
		m.View = new(n.monitor.View(n.Now(), id))
	}
	if !m.DiskSuspect {
		m.Meta = n.metadata.raftLeader()
	}
	if n.Feature() >= meta.FeatureRelease8 {
		m.Overload = n.cpuOverload()
	}
	return m.encode()
}

// hintedMetaLeader returns the metadata leader that a peer has named recently, or the zero value.
func (n *Node) hintedMetaLeader() metaHint {
	x := &n.exchange
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.hint.Leader == n.me.Node || n.Now()-x.hintAt > announceEvery {
		return metaHint{}
	}
	return x.hint
}
