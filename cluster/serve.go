package cluster

import (
	"bytes"
	"context"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/internal/wire"
)

// KindUser is the first kind that packages above the cluster may use.
const KindUser = 64

func (n *Node) serve() {
	n.peers.Serve() // first, because other handlers send requests
	n.joiner.Serve()
	n.metadata.Serve()
	n.watch.Serve()
	n.replicas.Serve()
	n.controller.Serve()
	n.coordinator.Serve()
	n.proc.Bus().Handle(wire.KindAccount, n.serveAccount)
	n.proc.Bus().Handle(wire.KindLeave, n.serveLeave)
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
	return b, wire.BusError(err)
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
	n.proc.Bus().CallAsync(node, kind, body, timeout, func(b []byte, err error) { done(b, wire.BusError(err)) })
}

// Cast tells a node something, once, without an answer; it may be lost.
func (n *Node) Cast(node NodeID, kind uint8, body []byte) {
	if node != n.me.Node {
		n.proc.Bus().Cast(node, kind, body)
	} else if f := n.handlers[kind]; f != nil {
		f(node, body, func([]byte) {})
	}
}
