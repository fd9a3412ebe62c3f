package server

import (
	"errors"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/pubsub"
)

// A client of a single Redis assumes that it has missed no message while it is connected, and that a confirmed
// subscription is counted. This file keeps both true where a cluster presents itself as one server.

var errMessageGap = errors.New("disconnected the subscriber because it may have missed a message")

// exactPubSub reports whether the cluster presents itself as one server, and all its nodes number their messages.
func (srv *Server) exactPubSub() bool {
	return srv.member.Supports(meta.FeatureRelease10) && (srv.standalonePort() || srv.sentinel.Enabled())
}

func (s *session) exactPubSub() bool { return !s.caller.OneSlot() && s.srv.exactPubSub() }

// closeForGap implements pubsub.Subscriber.OnGap.
func (s *session) closeForGap(known bool) {
	if h := s.held.Load(); !known && h != nil && h.unconfirmed.Load() {
		return // the gap precedes the subscription
	}
	if known || s.exactPubSub() {
		s.conn.Kill(errMessageGap)
		s.srv.logGap()
	}
}

// logGap logs at most once per second that subscribers are being disconnected.
func (srv *Server) logGap() {
	if second := srv.clock.Millis() / 1000; srv.gapLogged.Swap(second) != second {
		srv.logger.Warn("disconnecting subscribers that may have missed messages because a node failed or was unreachable")
	}
}

func (m *clusterMode) doubtEvents() {
	if m.srv.notify.Load() != 0 && m.srv.member.Supports(meta.FeatureRelease10) {
		m.srv.pubsub.DoubtEvents()
	}
}

func (m *clusterMode) awaitCounted() { m.relay.AwaitCounted() }

func (m *clusterMode) pendingCounts(s *session) (await func()) {
	if m.relay.HasCounts() || !s.exactPubSub() {
		return nil
	}
	return m.relay.AwaitCounts
}

// knownSubscribers is subscribers for PUBSUB, which waits on a node that has just started unless it holds keys.
func (s *session) knownSubscribers(c *engine.Call) pubsub.View {
	if await := s.srv.mode.pendingCounts(s); await != nil && s.onWorker() && !s.batch.InExec() && !c.Scripted {
		await()
	}
	return s.subscribers()
}

// replyWhenCounted sends the confirmations of changed subscriptions once the other nodes count them.
func (s *session) replyWhenCounted(c *engine.Call, confirmations *protocol.Writer) {
	s.putAside(forPeers, c, func(out *protocol.Writer, _ func() bool) {
		s.srv.mode.awaitCounted()
		confirmations.MoveTo(out)
	})
}

// awaitCounted delays the reply of a call on a worker, such as EXEC, in the same way.
func (s *session) awaitCounted() {
	if s.uncounted {
		s.uncounted = false
		s.srv.mode.awaitCounted()
	}
}
