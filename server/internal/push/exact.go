package push

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

// A client of a single Redis assumes that it has missed no message while it is connected, and that a confirmed
// subscription is counted. This file keeps both true where a cluster presents itself as one server.

func (p *Client) exactPubSub() bool { return !p.caller.OneSlot() && p.srv.o.Node.ExactPubSub() }

// closeForGap implements pubsub.Subscriber.OnGap.
func (p *Client) closeForGap(known bool) {
	if h := p.held.Load(); !known && h != nil && h.unconfirmed.Load() {
		return // the gap precedes the subscription
	}
	if known || p.exactPubSub() {
		p.conn.Kill(errMessageGap)
		p.srv.logGap()
	}
}

// logGap logs at most once per second that subscribers are being disconnected.
func (srv *Service) logGap() {
	if second := srv.o.Clock.Millis() / 1000; srv.gapLogged.Swap(second) != second {
		srv.o.Logger.Warn("disconnecting subscribers that may have missed messages because a node failed or was unreachable")
	}
}

// replyWhenCounted sends the confirmations of changed subscriptions once the other nodes count them.
func (p *Client) replyWhenCounted(c *engine.Call, confirmations *protocol.Writer) {
	p.session.PutAside(c, true, func(out *protocol.Writer, _ func() bool) {
		p.srv.o.Relay.AwaitCounted()
		confirmations.MoveTo(out)
	})
}

// AwaitPeers delays the reply of a call on a worker, such as EXEC, until the other nodes have its sequenced messages
// and count its subscriptions.
func (p *Client) AwaitPeers() {
	if p.awaitSequenced(); p.uncounted {
		p.uncounted = false
		p.srv.o.Relay.AwaitCounted()
	}
}
