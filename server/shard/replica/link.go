package replica

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/shard/host"
)

// Link stands for the connection on which another node's requests have arrived. Once it is closed, their replies
// cannot be delivered, so a pop for them would lose its element.
type Link struct{ closed atomic.Bool }

// Close closes the link, and withdraws its queued and blocked requests. If their node is alive, it retries them.
func (l *Link) Close(replicas []*Replica) {
	l.closed.Store(true)
	for _, r := range replicas {
		completeAll(r.queue.drain(func(b *Request) bool { return b.Link == l }), host.ErrNotLogged)
		for _, x := range r.blocked.all() {
			if x.link == l {
				r.blocked.redirect(x)
			}
		}
	}
}

// isClosed returns false for nil, which is the link of a local request.
func (l *Link) isClosed() bool { return l != nil && l.closed.Load() }
