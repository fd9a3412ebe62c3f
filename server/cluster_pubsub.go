package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/pubsub"
)

// A forwarded script or transaction publishes on the node that runs it, so that its messages follow
// the order of the partition's transactions. Messages from different nodes can overtake each other.
// To keep a connection's order, a node therefore waits for the delivery of the connection's messages
// before it forwards such a call, and before it replies to one.

// awaitPublished waits until the session's messages have reached the other nodes.
func (s clusterSession) awaitPublished() {
	if s.published {
		s.cluster.relay.AwaitDelivery()
	}
	s.published = false
}

func (m *clusterMode) peerCongested() bool { return m.relay.PeerCongested() }

// mayPublish reports whether a call can publish a message.
func mayPublish(q queued) bool { return q.cmd.Group == "scripting" || publishes(q.cmd) }

// publishes tells whether a command sends a message.
func publishes(cmd *command.Command) bool {
	return cmd.Channels == command.PublishTo && cmd.Group == "pubsub"
}

// publishAfterCommit replies to a PUBLISH or SPUBLISH in a speculative run, and holds back its message.
func (s *session) publishAfterCommit(tx *engine.Tx, c *engine.Call) {
	args := copyArgs(c.Args)
	m := pubsub.Message{Channel: args[1], Payload: args[2], Sharded: c.Cmd.Name == "SPUBLISH"}
	c.Out.Int(int64(s.subscribers().Receivers(m)))
	tx.AfterCommit(func() { s.sendMessage(m, args) })
}
