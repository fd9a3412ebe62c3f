package client

import (
	"context"
	"sync/atomic"

	"github.com/redis/rueidis"
)

// link is the transport once a server has been reached.
type link struct {
	rueidis.Client                        // unused once there is a router
	router         atomic.Pointer[router] // set for a cached cluster
	cluster        bool                   // requests are routed by slot
	partitioned    atomic.Pointer[bool]   // caches the result of Client.partitioned
	leases         leaser
	readers        readers
	redirector     redirector
	offset         atomic.Int64 // the server's clock less ours, in milliseconds
}

// redirects reports whether the rules of Redis Cluster apply: one slot per command, served by one node.
func (l *link) redirects() bool { return l.cluster && l.router.Load() == nil }

// route returns the transport for q at the default consistency. The member is nil without a router.
func (l *link) route(q *request) (rueidis.Client, *member) {
	r := l.router.Load()
	if r == nil {
		return l.Client, nil
	}
	m := r.pick(q, Leader)
	return m.transport(Leader), m
}

// Do sends a command without keys.
func (l *link) Do(ctx context.Context, cmd rueidis.Completed) rueidis.RedisResult {
	rc, _ := l.route(&request{route: -1})
	return rc.(*transport).patiently().Do(ctx, cmd)
}

// Nodes returns the transports of the usable nodes by address.
func (l *link) Nodes() map[string]rueidis.Client {
	r := l.router.Load()
	if r == nil {
		return l.Client.Nodes()
	}
	nodes, members := map[string]rueidis.Client{}, r.table.Load().members
	for i := range members {
		m := r.best(members, i)
		nodes[m.addr] = m.transport(Leader)
	}
	return nodes
}

// Close closes the transport and the router. It may be called again.
func (l *link) Close() {
	if r := l.router.Load(); r != nil {
		r.close()
	}
	l.redirector.close()
	l.Client.Close()
}
