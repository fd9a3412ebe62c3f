package server

import (
	"context"
	"sync"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/internal/membership"
)

// subscriberReports are the goroutines that report this node's subscriber counts, one per other member.
type subscriberReports struct {
	work sync.WaitGroup

	mu     sync.Mutex
	stops  map[cluster.NodeID]context.CancelFunc // guarded by mu
	closed bool                                  // guarded by mu
}

// reportSubscribers starts reporting to new members and stops reporting to removed members.
func (srv *Server) reportSubscribers(t *cluster.Topology) {
	r := &srv.subscriberReports
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stops == nil {
		r.stops = map[cluster.NodeID]context.CancelFunc{}
	}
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
			r.work.Go(func() { srv.reportSubscribersTo(ctx, id) })
		}
	}
}

func (srv *Server) reportSubscribersTo(ctx context.Context, id cluster.NodeID) {
	node := srv.Node()
	srv.pubsub.Report(ctx, func(update []byte) bool {
		if node.Feature() < meta.FeatureRelease6 {
			return false
		}
		reply, err := node.Call(ctx, id, membership.CallSubscribers, update)
		return err == nil && len(reply) > 0
	})
}

func (srv *Server) serveSubscribers(from cluster.NodeID, update []byte, reply func([]byte)) {
	if !srv.pubsub.ApplyReport(string(from), update) {
		reply(nil)
		return
	}
	reply([]byte{1})
}

func (r *subscriberReports) close() {
	r.mu.Lock()
	r.closed = true
	for _, stop := range r.stops { // order: reports are independent
		stop()
	}
	r.mu.Unlock()
	r.work.Wait()
}
