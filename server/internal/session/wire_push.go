package session

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/push"
)

// This file connects sessions to package push.

func (srv *Service) openPushes() {
	o := push.Options{
		Hub: srv.pubsub, Tracking: srv.tracking, Events: srv.events, Replicas: srv.replicas, Member: srv.member,
		Clock: srv.clock, Logger: srv.logger, Node: pushNode{srv},
	}
	if c := srv.cluster; c != nil {
		o.Relay, o.Shards = c.relay, c.shards
	}
	srv.pushes = push.New(o)
}

func pubsubCommands() []local {
	return adminRows(push.Commands(), func(s *session) *push.Client { return &s.push })
}

// pushNode implements push.Node.
type pushNode struct{ srv *Service }

func (n pushNode) ExactPubSub() bool { return n.srv.member.HasPeers() }
func (n pushNode) StrictOrder() bool { return n.srv.strict.Load().messages }

func (n pushNode) CheckSubscriptions(bytes int64) error {
	return n.srv.checkClientTable("subscriptions", "unsubscribe from some", bytes)
}

// pushSession implements push.Session.
type pushSession struct{ s *session }

func (p pushSession) OnWorker() bool   { return p.s.onWorker() }
func (p pushSession) Monitoring() bool { return p.s.is(monitoring) }

func (p pushSession) PutAside(c *engine.Call, waitsForPeers bool, work func(*protocol.Writer, func() bool)) {
	reason := forWorker
	if waitsForPeers {
		reason = forPeers
	}
	p.s.putAside(reason, c, work)
}
