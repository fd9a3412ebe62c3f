package server

import (
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/pubsub"
)

// A forwarded script or transaction publishes on the node that runs it, so that its messages follow
// the order of the partition's transactions. Messages from different nodes can overtake each other.
// To keep a connection's order, a node therefore waits for the delivery of the connection's messages
// before it forwards such a call, and before it replies to one.

// awaitPublished waits until the session's messages have reached the other nodes.
func (s clusterSession) awaitPublished() {
	s.awaitSequenced()
	if s.published {
		s.cluster.relay.AwaitDelivery()
	}
	s.published = false
}

func (m *clusterMode) sequence(s *session, message pubsub.Message) bool {
	if s.sequenced == nil && (!m.srv.strict.Load().all || !m.srv.member.Supports(meta.FeatureRelease8)) {
		return false
	}
	if !s.onWorker() {
		s.holdPushes(true)
	}
	s.sequenced, s.published = m.relay.Sequence(message, s.published), false
	return true
}

// awaitSequenced waits for the messages that the session has sent to the sequencer, and reports whether the
// last one was confirmed.
func (s *session) awaitSequenced() (confirmed bool) {
	b := s.sequenced
	s.sequenced = nil
	return b == nil || b.Wait()
}

// replyWhenSequenced replies to a PUBLISH outside a script or transaction after all nodes have its message.
func (s *session) replyWhenSequenced(c *engine.Call, receivers int64) {
	reply := func(out *protocol.Writer, _ func() bool) {
		if s.awaitSequenced() {
			out.Int(receivers)
		} else {
			out.Error(errPublishUnknown)
		}
	}
	if s.onWorker() {
		reply(c.Out, nil)
	} else {
		s.putAside(forPeers, c, reply)
	}
}

func (m *clusterMode) peerCongestion() *admit.Barrier { return m.relay.PeerCongestion() }

// publishAfterCommit replies to a PUBLISH or SPUBLISH in a speculative run, and holds back its message.
func (s *session) publishAfterCommit(tx *engine.Tx, c *engine.Call) {
	args := request.CopyArgs(c.Args)
	m := pubsub.Message{Channel: args[1], Payload: args[2], Sharded: c.Cmd.Name == "SPUBLISH"}
	c.Out.Int(int64(s.subscribers().Receivers(m)))
	tx.AfterCommit(func(certain bool) {
		if certain {
			s.sendMessage(m, args)
		} else if s.srv.member.Supports(meta.FeatureRelease10) {
			s.srv.pubsub.Doubt(m)
		}
	})
}
