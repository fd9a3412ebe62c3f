package server

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// A connection has a local ID, which counts the node's connections, and a cluster-wide ID:
//
//	node number * clientIDsPerNode + local ID
//
// The server uses local IDs internally, because it accepts connections before the cluster has
// numbered the node. Replies contain cluster-wide IDs with port-mode standalone. Commands accept
// both forms, so an ID remains valid when the setting changes.

// clientIDsPerNode keeps IDs below 2^53 up to meta.MaxNodeNumber, so JavaScript reads them exactly.
const clientIDsPerNode = 1_000_000_000_000

// adoptNodeNumber derives the range of cluster-wide IDs from the metadata.
func (srv *Server) adoptNodeNumber(node *cluster.Node, s *meta.State) {
	if m := s.Nodes[node.ID()]; m != nil && m.Incarnation == node.Incarnation() {
		srv.clientIDBase.Store(uint64(m.Number) * clientIDsPerNode)
	}
}

// publicIDBase returns the offset that replies add to local IDs.
func (srv *Server) publicIDBase() uint64 {
	if !srv.standalonePort() {
		return 0
	}
	return srv.clientIDBase.Load()
}

// publicID returns the ID that identifies the session in replies.
func (s *session) publicID() uint64 { return s.srv.publicIDBase() + s.conn.ID() }

// localClientID converts a cluster-wide ID of this node to a local ID. It returns other IDs unchanged.
func (srv *Server) localClientID(id uint64) uint64 {
	if local := id % clientIDsPerNode; id-local == srv.clientIDBase.Load() {
		return local
	}
	return id
}
