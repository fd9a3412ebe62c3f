package pubsubrelay

import (
	"context"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/internal/membership"
)

// Observe starts reporting to new members and stops reporting to removed members.
// It must be called for every topology.
func (r *Relay) Observe(t *cluster.Topology) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, stop := range r.stops { // order: reports are independent
		if _, member := t.Node(id); !member {
			stop()
			delete(r.stops, id)
		}
	}
	for i := range t.Nodes {
		if id := t.Nodes[i].ID; id != t.Self && r.stops[id] == nil && !r.closed {
			ctx, stop := context.WithCancel(context.Background())
			r.stops[id] = stop
			r.reports.Go(func() { r.reportSubscribersTo(ctx, id) })
		}
	}
}

func (r *Relay) reportSubscribersTo(ctx context.Context, id cluster.NodeID) {
	node := r.member.Node()
	r.hub.Report(ctx, func(update []byte) bool {
		if node.Feature() < meta.FeatureRelease6 {
			return false
		}
		reply, err := node.Call(ctx, id, membership.CallSubscribers, update)
		return err == nil && len(reply) > 0
	})
}

// serveSubscribers applies an update of the counts. An empty reply rejects it.
func (r *Relay) serveSubscribers(from cluster.NodeID, update []byte, reply func([]byte)) {
	if !r.hub.ApplyReport(string(from), update) {
		reply(nil)
		return
	}
	reply([]byte{1})
}

// Close stops the reports and waits for them.
func (r *Relay) Close() {
	r.mu.Lock()
	r.closed = true
	for _, stop := range r.stops { // order: reports are independent
		stop()
	}
	r.mu.Unlock()
	r.reports.Wait()
}
