package cluster

import (
	"bytes"
	"context"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
)

// The kinds of calls that belong to the cluster itself.
const (
	kindHello         = iota + 1 // who are you? (strangers too)
	kindBootstrapVote            // let me found the cluster with you (strangers too)
	kindJoin                     // take me as a member (strangers too)
	kindPropose                  // commit this to the meta group
	kindLeads                    // these partitions are led there
	kindReport                   // what I lead and how it stands, to the meta group's leader
	kindOrder                    // do this step
	kindClock                    // what time is it?
	kindAccount                  // how do you stand?
	kindLeave                    // I want to leave: will you be there?
	kindWhoLeads                 // which partitions do you know the leaders of?
	kindSecret                   // what is the cluster's secret? (strangers too, that have proven a password)
	kindHealth                   // here is my health; what is yours? (meta.FeatureRelease7)
	kindExtendLease              // extend my node lease (meta.FeatureRelease7)
	kindGather                   // gather the leaders of these partitions (meta.FeatureRelease8)
	kindSplit                    // take this step of a split (meta.FeatureRelease8)
	kindDemand                   // where would a move need memory? (meta.FeatureRelease10)
)

// KindUser is the first kind that packages above the cluster may use.
const KindUser = 64

func (n *Node) serve() {
	n.peers.serve() // first, because other handlers send requests
	n.joiner.serve()
	n.metadata.serve()
	n.watch.serve()
	n.replicas.serve()
	n.controller.serve()
	n.coordinator.serve()
	n.proc.Bus().Handle(kindAccount, n.serveAccount)
	n.proc.Bus().Handle(kindLeave, n.serveLeave)
	n.proc.Bus().OnDisconnect(func(from NodeID) {
		for _, f := range n.disconnected {
			f(from)
		}
	})
	for kind, f := range n.handlers {
		if f != nil {
			n.proc.Bus().Handle(uint8(kind), func(r bus.Request) { f(r.From, r.Body, r.Reply) })
		}
	}
}

// Handle registers what answers calls and casts of a kind, before Start. It
// must not wait; reply may be called later, from any goroutine, once; for a cast
// it does nothing. body is valid during the call.
func (n *Node) Handle(kind uint8, f func(from NodeID, body []byte, reply func([]byte))) {
	n.handlers[kind] = f
}

// Await has answers to calls of a kind awaited as long as the connection stands, before Start:
// whoever calls finds out itself whether the other node still responds.
func (n *Node) Await(kind uint8) { n.noTimeout[kind] = true }

// OnDisconnect registers f, before Start. It is called when the connection that carries a node's calls has closed,
// so that the replies to its pending calls cannot be delivered. It must not block.
func (n *Node) OnDisconnect(f func(NodeID)) { n.disconnected = append(n.disconnected, f) }

// CopyLimit is the length up to which the body of a call or reply is copied, so that its buffer can be reused.
const CopyLimit = bus.CopyLimit

// BorrowLimit is the length above which a handler may keep a body from another node with bufpool.Retain.
const BorrowLimit = bus.BorrowLimit

// RecycleLimit is the length above which a receiver may keep a body, an answer or a log entry.
const RecycleLimit = bus.RecycleLimit

// longCall is how long an answer of a kind is waited for that may take long.
const longCall = 365 * 24 * time.Hour

// Call asks a node and waits. Errors are ErrUnsent or ErrUnknown.
func (n *Node) Call(ctx context.Context, node NodeID, kind uint8, body []byte) ([]byte, error) {
	if node == n.me.Node {
		return n.callSelf(ctx, kind, body)
	}
	b, err := n.proc.Bus().Call(ctx, node, kind, body)
	return b, busError(err)
}

func (n *Node) callSelf(ctx context.Context, kind uint8, body []byte) ([]byte, error) {
	f := n.handlers[kind]
	if f == nil {
		return nil, ErrUnsent
	}
	c := make(chan []byte, 1)
	f(n.me.Node, body, func(b []byte) { c <- bytes.Clone(b) })
	select {
	case b := <-c:
		return b, nil
	case <-ctx.Done():
		return nil, ErrUnknown
	}
}

// CallAsync asks a node; done is called once, from any goroutine, and must not
// wait. Calls of one goroutine to one peer arrive in order. The answer is valid
// during done. A body above 32 KiB must not change until then.
func (n *Node) CallAsync(node NodeID, kind uint8, body []byte, done func([]byte, error)) {
	if node == n.me.Node {
		if f := n.handlers[kind]; f != nil {
			f(node, body, func(b []byte) { done(b, nil) })
		} else {
			done(nil, ErrUnsent)
		}
		return
	}
	timeout := time.Duration(0)
	if n.noTimeout[kind] {
		timeout = longCall
	}
	n.proc.Bus().CallAsync(node, kind, body, timeout, func(b []byte, err error) { done(b, busError(err)) })
}

// Cast tells a node something, once, without an answer; it may be lost.
func (n *Node) Cast(node NodeID, kind uint8, body []byte) {
	if node != n.me.Node {
		n.proc.Bus().Cast(node, kind, body)
	} else if f := n.handlers[kind]; f != nil {
		f(node, body, func([]byte) {})
	}
}

// Propose hands an entry to the partition's group. done is called once, from
// any goroutine, and must be quick: nil means committed and applied here;
// ErrNotLeader and ErrBusy surely not logged; ErrUnknown that it may be
// committed later. The entry belongs to the cluster from now on, unless done gets ErrBusy,
// before Propose returns: then the Machine's method Room(p), if it has one, is called when
// entries are taken again. The caller keeps its own reference to an entry from bufpool.
func (h *replicaHost) Propose(p int, entry []byte, done func(error)) {
	r := h.replicaOf(p)
	if r == nil {
		done(ErrNotLeader)
		return
	}
	if err := r.group.Propose(entry, func(err error) { done(outcome(err)) }); err != nil {
		done(outcome(err))
	}
}

// Readable says whether this node leads p and has applied its term's first
// entry: read, then ask LeaseHolds.
func (h *replicaHost) Readable(p int) bool {
	r := h.replicaOf(p)
	return r != nil && r.group.Readable()
}

// LeaseHolds says, after a read, whether no other leader can have acknowledged
// a write of p before the read ended.
func (h *replicaHost) LeaseHolds(p int) bool {
	r := h.replicaOf(p)
	return r != nil && r.group.LeaseHolds()
}

// Leads is the term in which this node leads p and may read; 0: it does not.
func (h *replicaHost) Leads(p int) uint64 {
	r := h.replicaOf(p)
	if r == nil {
		return 0
	}
	return r.group.Leads()
}

// Now is the clock of leases: read it once, after the reads of a batch.
func (p *process) Now() time.Duration { return p.bus.Now() }

// Term is the term of p's group as this node knows it, 0 where it has no replica.
func (h *replicaHost) Term(p int) uint64 {
	r := h.replicaOf(p)
	if r == nil {
		return 0
	}
	return r.group.Term()
}

// Epoch is that of this node's replica of p, 0 where it has none.
func (h *replicaHost) Epoch(p int) uint64 {
	r := h.replicaOf(p)
	if r == nil {
		return 0
	}
	return r.epoch
}

// Applied is the index of the last entry that this node's Machine has seen of p.
func (h *replicaHost) Applied(p int) uint64 {
	r := h.replicaOf(p)
	if r == nil || r.mayBeOutdated() || !r.permitted() { // clients must not read the values of a previous run or epoch
		return 0
	}
	return r.group.Applied()
}

// Barrier calls done with nil once a majority has confirmed, after the call,
// that this node leads p: a read that begins then is linearizable.
func (h *replicaHost) Barrier(p int, done func(error)) {
	r := h.replicaOf(p)
	if r == nil {
		done(ErrNotLeader)
		return
	}
	r.group.Barrier(func(err error) { done(outcome(err)) })
}

// Broken tells that the Machine's state of p is not what the log says: the
// replica answers nobody any more and is rebuilt under a new generation.
func (h *replicaHost) Broken(p int, why error) {
	if r := h.replicaOf(p); r != nil {
		r.group.Break(why)
	}
}
