package shard

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
)

// A read or a transaction that runs out of memory unwinds (command.Unwind), and waits here without holding a
// lock. Other nodes may need memory for it too: the replicas that will receive its writes, or the node that will
// receive its reply. callReserve asks them, with this body:
//
//	bytes / reserveUnit | ID | bytes that will be stored
//
// A size of 0 releases the reservation. Before meta.FeatureRelease7 the body has only the size, and the
// receiver frees the memory without keeping it.

const (
	reserveUnit = 3
	// stragglerWait is how long a request waits for a node once half have replied, so that a slow one costs little.
	stragglerWait = 100 * time.Millisecond
	// remoteLifetime is how long a node keeps a reservation for a peer, which may have failed.
	remoteLifetime = 3 * time.Second
)

// memoryWait returns how long one attempt waits for memory.
func (l *Log) memoryWait() time.Duration { return l.timeout() / 2 }

// peerReservations is the memory that one request holds on other nodes.
type peerReservations struct {
	id    uint64
	nodes []cluster.NodeID
}

// acquire waits for the memory that made an attempt unwind, here and on the given nodes. The request continues
// even if one of them has none.
func (l *Log) acquire(a *command.Attempt, held *peerReservations, nodes []cluster.NodeID, stored int64) {
	bytes, _ := a.Needed()
	deadline := time.Now().Add(l.memoryWait())
	a.Acquire(deadline)
	a.Blocked(func() { l.acquireOnPeers(held, nodes, bytes, stored, deadline) })
}

// acquireOnPeers waits until the given nodes have reserved bytes, of which stored will be stored.
func (l *Log) acquireOnPeers(held *peerReservations, nodes []cluster.NodeID, bytes, stored int64, deadline time.Time) {
	if len(nodes) == 0 || l.cluster.Feature() < meta.FeatureRelease6 {
		return
	}
	body := binary.AppendUvarint(nil, uint64(bytes/reserveUnit))
	if l.cluster.Feature() >= meta.FeatureRelease7 {
		held.id = cmp.Or(held.id, l.origin+l.long.Add(1))
		held.nodes = slices.Compact(slices.Sorted(slices.Values(append(held.nodes, nodes...))))
		body = pack.AppendUvarints(body, held.id, uint64(stored))
	}
	answered := make(chan struct{}, len(nodes))
	for _, node := range nodes {
		l.cluster.CallAsync(node, callReserve, body, func([]byte, error) { answered <- struct{}{} })
	}
	late := time.After(time.Until(deadline))
	for i := range nodes {
		if 2*i >= len(nodes) {
			late = time.After(min(stragglerWait, time.Until(deadline)))
		}
		select {
		case <-answered:
		case <-late:
			return
		}
	}
}

// releasePeers releases the reservations of a request on other nodes.
func (l *Log) releasePeers(held *peerReservations) {
	for _, node := range held.nodes {
		l.cluster.Cast(node, callReserve, pack.AppendUvarints(nil, 0, held.id, 0))
	}
}

// acquireForTransaction is acquire for a transaction that had locked its home and the other given partitions.
func (l *Log) acquireForTransaction(t *engine.Batch, held *peerReservations, home int, others []*heldPartition) {
	var partitions []int
	bytes, replicated := t.Attempt.Needed()
	if replicated {
		partitions = append(partitions, home)
		for _, h := range others {
			partitions = append(partitions, h.p)
		}
	}
	replicas, reply, deadline := l.peersOf(partitions...), t.Attempt.NeededForReply(), time.Now().Add(l.memoryWait())
	l.acquire(&t.Attempt, held, replicas, bytes/reserve.Replicated.Copies())
	if from := l.senders.nodeOf(t.Origin); from != "" && reply >= reserve.Slack && !slices.Contains(replicas, from) {
		t.Attempt.Blocked(func() { l.acquireOnPeers(held, []cluster.NodeID{from}, reply, 0, deadline) })
	}
}

// senders records the origin of each node that has forwarded a transaction.
type senders struct {
	mu      sync.Mutex
	origins map[cluster.NodeID]uint64
}

func (s *senders) note(node cluster.NodeID, origin uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.origins == nil {
		s.origins = map[cluster.NodeID]uint64{}
	}
	s.origins[node] = origin
}

// nodeOf returns the node with the given origin, or "" if that is this node.
func (s *senders) nodeOf(origin uint64) cluster.NodeID {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, o := range s.origins {
		if o == origin {
			return node
		}
	}
	return ""
}

// acquireBeyondHome reserves memory for large arguments on the nodes that the home's admission does not cover.
func (l *Log) acquireBeyondHome(t *engine.Batch, held *peerReservations, home int, others []int) {
	limit := l.ks.MaxMemory()
	if t.Needs < reserve.Slack || t.Needs > reserve.Eviction.Of(limit) {
		return
	}
	covered := l.peersOf(home)
	nodes := slices.DeleteFunc(l.peersOf(others...), func(id cluster.NodeID) bool { return slices.Contains(covered, id) })
	bytes := reserve.Estimate(t.Needs, reserve.Logged|reserve.Stored, limit)
	t.Attempt.Blocked(func() { l.acquireOnPeers(held, nodes, bytes, t.Needs, time.Now().Add(l.memoryWait())) })
}

// peersOf returns the other responsive nodes that store any of the given partitions.
func (l *Log) peersOf(partitions ...int) (nodes []cluster.NodeID) {
	for p, part := range l.cluster.Topology().Partitions {
		for _, r := range part.Replicas {
			if slices.Contains(partitions, p) && r.Node != l.cluster.ID() && !slices.Contains(nodes, r.Node) && l.cluster.Responds(r.Node) {
				nodes = append(nodes, r.Node)
			}
		}
	}
	return nodes
}

// readOrUnwind runs a read on the caller's thread. It returns false if the read must wait for memory.
func readOrUnwind(e *engine.Engine, c *engine.Call) bool {
	beginLocalRead(c)
	e.Read(c)
	return endLocalRead(c)
}

func beginLocalRead(c *engine.Call) {
	c.Budget.Join(nil)
	c.Budget.Own.OnShortage = command.Unwind
}

// endLocalRead reports whether a read has finished. Otherwise it runs again as a batch, with that batch's reservation.
func endLocalRead(c *engine.Call) (finished bool) {
	a := &c.Budget.Own
	if a.OnShortage = command.Overdraw; !a.Unwound() {
		return true
	}
	a.Reservation.Release()
	a.Begin(0)
	c.Budget.Held = 0
	return false
}

// largeRead is the memory of a read-only batch that has used a reservation.
type largeRead struct {
	attempt command.Attempt
	peers   peerReservations
}

func (b *batch) unwound() bool { return b.large != nil && b.large.attempt.Unwound() }

// keepReservation moves the reader's reservation to a batch, which releases it once the answer is delivered.
func (pt *partition) keepReservation(r *reader, b *batch) {
	large, done := &largeRead{attempt: r.call.Budget.Own}, b.done
	r.reservation = new(reserve.Reservation).Init(pt.log.ks.Reservations())
	b.large, b.done = large, func(b *batch, err error) {
		b.large, b.done = nil, done
		done(b, err)
		large.attempt.Reservation.Release()
		pt.log.releasePeers(&large.peers)
	}
}

// retryRead acquires the memory that a read-only batch needs, and runs the batch again.
func (pt *partition) retryRead(b *batch) {
	b.answer = nil
	started := pt.log.background.begin(func() {
		var origin []cluster.NodeID
		if b.from != "" {
			origin = append(origin, b.from)
		}
		pt.log.acquire(&b.large.attempt, &b.large.peers, origin, 0)
		pt.read(b)
	})
	if !started {
		b.done(b, errNotLogged)
	}
}

// serveReserve reserves or releases memory for a request that runs on another node.
func (l *Log) serveReserve(_ cluster.NodeID, body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	bytes := reserveUnit * int64(min(d.Uvarint(), uint64(reserve.Eviction.Of(l.ks.MaxMemory())/reserveUnit)))
	id, stored, kept := l.origin+l.long.Add(1), int64(0), d.More()
	if kept {
		id, stored = d.Uvarint(), int64(min(d.Uvarint(), uint64(bytes)))
	}
	if d.Bad || bytes == 0 || !l.up.Load() {
		l.peerMemory.Release(id)
		reply(nil)
		return
	}
	granted := make(chan struct{})
	need := reserve.Need{Bytes: bytes, Deadline: time.Now().Add(l.memoryWait()), Expedited: true}
	r := l.peerMemory.Request(id, need, l.memoryWait()+remoteLifetime, func() { close(granted) })
	started := l.background.begin(func() {
		<-granted
		if r.Spend(stored); !kept {
			l.peerMemory.Release(id)
		}
		reply(nil)
	})
	if !started {
		l.peerMemory.Release(id)
		reply(nil)
	}
}
