package server

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/internal/membership"
)

// spread sends a message of pub/sub to the other nodes.
func (srv *Server) spread(encoded []byte) {
	if !srv.shards.Up() {
		return
	}
	node := srv.Node()
	for i, nodes := 0, node.Topology().Nodes; i < len(nodes); i++ {
		if n := &nodes[i]; n.ID != node.ID() {
			node.Cast(n.ID, membership.CastMessage, encoded)
		}
	}
}

// serveMessage gives a message of another node to this one's clients.
func (srv *Server) serveMessage(_ cluster.NodeID, body []byte, _ func([]byte)) {
	srv.pubsub.Receive(body)
}

// A forwarded script or transaction publishes on the node that runs it, so that its messages follow
// the order of the partition's transactions. Messages from different nodes can overtake each other.
// To keep a connection's order, a node therefore waits for the delivery of the connection's messages
// before it forwards such a call, and before it replies to one.

// awaitPublished waits until the session's messages have reached the other nodes. An unreachable
// node delays it only until the bus has detected the failure.
func (s *session) awaitPublished() {
	if srv := s.srv; s.published && srv.member.HasPeers() && srv.Node().Feature() >= meta.FeatureRelease6 {
		srv.member.AskPeers(membership.CallDelivered, nil, func([]byte) bool { return false })
	}
	s.published = false
}

func serveDelivered(_ cluster.NodeID, _ []byte, reply func([]byte)) { reply(nil) }

// mayPublish reports whether a call can publish a message.
func mayPublish(q queued) bool { return q.cmd.Group == "scripting" || publishes(q.cmd) }
