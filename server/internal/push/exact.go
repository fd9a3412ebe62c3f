package push

import (
	"github.com/cachedserver/cached/protocol"
)

// A client of a single Redis assumes that it has missed no message while it is connected, and that a confirmed
// subscription is counted. This file keeps both true in a cluster, except on the cluster port.

func (p *Client) exactPubSub() bool { return !p.caller.OneSlot() && p.srv.o.Node.ExactPubSub() }

// closeForGap implements pubsub.Subscriber.OnGap.
func (p *Client) closeForGap(known bool) (closed bool) {
	if h := p.held.Load(); !known && h != nil && h.unconfirmed.Load() {
		return true // the gap precedes the subscription
	}
	if !known && !p.exactPubSub() {
		return false
	}

	p.conn.Kill(errMessageGap)
	p.srv.logGap()
	return true
}

// logGap logs at most once per second that subscribers are being disconnected.
func (srv *Service) logGap() {
	if second := srv.o.Clock.Millis() / 1000; srv.gapLogged.Swap(second) != second {
		srv.o.Logger.Warn("disconnecting subscribers that may have missed messages because a node failed or was unreachable")
	}
}

// holdConfirmations begins to hold the session's confirmations and messages until the other nodes count its changes.
// It returns false if the command must reply directly.
func (p *Client) holdConfirmations() bool {
	if !p.confirming && p.exactPubSub() && !p.session.OnWorker() && !p.batch.InExec() {
		p.confirming, p.uncounted = true, true
		p.beginHold(true)
		p.held.Load().unconfirmed.Store(!p.Subscribed())
	}
	return p.confirming
}

// Confirming reports whether confirmations are held, which are the replies to changes of subscriptions or to sequenced
// messages. The session must then call AwaitPeers and Release before it runs another kind of command.
func (p *Client) Confirming() bool { return p.confirming }

// Publishing reports whether the held confirmations are those of messages.
func (p *Client) Publishing() bool { return p.publishing }

// HoldReply moves the reply at mark behind the held confirmations and messages.
func (p *Client) HoldReply(out *protocol.Writer, mark int) {
	if out.SizeSince(mark) > 0 {
		p.held.Load().add(p, out.AppendSince(nil, mark))
		out.Truncate(mark)
	}
}

// AwaitPeers delays the reply of a call on a worker, such as EXEC, until the other nodes have its sequenced messages
// and count its subscriptions.
func (p *Client) AwaitPeers() {
	claimed := p.awaitClaims()
	if !claimed {
		p.conn.Kill(errUnclaimed) // the outcome is unknown
	}

	if !p.awaitSequenced() && p.publishing {
		p.conn.Kill(errPublishUnknown) // the held replies would claim that the messages were delivered
	}
	if p.uncounted {
		p.uncounted = false
		p.srv.o.Relay.AwaitCounted()
	}
}
