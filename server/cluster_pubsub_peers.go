package server

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/pubsub"
)

// Both calls require meta.FeatureRelease6.
const (
	callSubscribers = cluster.KindUser + 33 // an update of subscriber counts; an empty reply rejects it
	callDelivered   = cluster.KindUser + 34 // the reply confirms the caller's earlier castMessage casts
)

const (
	deliveryTimeout   = time.Second // after this, a node is not awaited until it replies again
	pubsubCallTimeout = 5 * time.Second
	stalledRetry      = 200 * time.Millisecond
)

// pubsubPeers reports subscriber counts to the other members and confirms message delivery with them.
type pubsubPeers struct {
	node *cluster.Node
	hub  *pubsub.Hub
	work sync.WaitGroup

	mu     sync.Mutex
	peers  map[cluster.NodeID]*pubsubPeer // guarded by mu
	closed bool                           // guarded by mu
}

type pubsubPeer struct {
	stop    context.CancelFunc
	stalled atomic.Bool   // it has failed to confirm a delivery and not replied since
	probe   chan struct{} // signaled when stalled becomes true
}

// join registers the handlers with a node that has not started yet.
func (ps *pubsubPeers) join(node *cluster.Node, hub *pubsub.Hub) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.node, ps.hub, ps.peers = node, hub, map[cluster.NodeID]*pubsubPeer{}
	node.Handle(callDelivered, func(_ cluster.NodeID, _ []byte, reply func([]byte)) { reply(nil) })
	node.Handle(callSubscribers, func(from cluster.NodeID, update []byte, reply func([]byte)) {
		if hub.ApplyReport(string(from), update) {
			reply([]byte{1})
		} else {
			reply(nil)
		}
	})
}

// follow starts and stops the goroutines of members that have joined or left.
func (ps *pubsubPeers) follow(t *cluster.Topology) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for id, p := range ps.peers { // order: peers are independent
		if _, member := t.Node(id); !member {
			p.stop()
			delete(ps.peers, id)
		}
	}
	for i := range t.Nodes {
		if id := t.Nodes[i].ID; id != t.Self && ps.peers[id] == nil && !ps.closed {
			ps.peers[id] = ps.start(id)
		}
	}
}

func (ps *pubsubPeers) start(id cluster.NodeID) *pubsubPeer {
	ctx, stop := context.WithCancel(context.Background())
	p := &pubsubPeer{stop: stop, probe: make(chan struct{}, 1)}
	ps.work.Go(func() { ps.probeWhenStalled(ctx, id, p) })
	ps.work.Go(func() {
		ps.hub.Report(ctx, func(update []byte) bool {
			reply, err := ps.call(ctx, id, callSubscribers, update)
			return err == nil && len(reply) > 0
		})
	})
	return p
}

func (ps *pubsubPeers) call(ctx context.Context, id cluster.NodeID, kind uint8, body []byte) ([]byte, error) {
	if ps.node.Feature() < meta.FeatureRelease6 {
		return nil, cluster.ErrUnsent
	}
	ctx, cancel := context.WithTimeout(ctx, pubsubCallTimeout)
	defer cancel()
	return ps.node.Call(ctx, id, kind, body)
}

// awaitDelivery waits until the other nodes have passed this node's earlier messages to their
// subscribers. It relies on the bus, which handles the calls and casts of one sender in order.
func (ps *pubsubPeers) awaitDelivery() {
	ps.mu.Lock()
	pending := maps.Clone(ps.peers)
	ps.mu.Unlock()
	maps.DeleteFunc(pending, func(_ cluster.NodeID, p *pubsubPeer) bool { return p.stalled.Load() })
	if len(pending) == 0 || ps.node.Feature() < meta.FeatureRelease6 {
		return
	}
	replied := make(chan cluster.NodeID, len(pending))
	for id, p := range pending { // order: peers are independent
		ps.node.CallAsync(id, callDelivered, nil, func(_ []byte, err error) {
			if err != nil {
				p.markStalled()
			}
			replied <- id
		})
	}
	for timeout := time.After(deliveryTimeout); len(pending) > 0; {
		select {
		case id := <-replied:
			delete(pending, id)
		case <-timeout:
			for _, p := range pending { // order: peers are independent
				p.markStalled()
			}
			return
		}
	}
}

func (p *pubsubPeer) markStalled() {
	if !p.stalled.Swap(true) {
		p.probe <- struct{}{} // never blocks: stalled is cleared only after the signal was received
	}
}

// probeWhenStalled clears p.stalled when the node replies in time again.
func (ps *pubsubPeers) probeWhenStalled(ctx context.Context, id cluster.NodeID, p *pubsubPeer) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.probe:
		case <-retry:
		}
		began := time.Now()
		retry = time.After(stalledRetry)
		if _, err := ps.call(ctx, id, callDelivered, nil); err == nil && time.Since(began) < deliveryTimeout {
			retry = nil
			p.stalled.Store(false)
		}
	}
}

func (ps *pubsubPeers) close() {
	ps.mu.Lock()
	ps.closed = true
	for _, p := range ps.peers { // order: peers are independent
		p.stop()
	}
	ps.mu.Unlock()
	ps.work.Wait()
}
