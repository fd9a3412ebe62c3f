package clients

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// A connection has a local ID, which counts the node's connections, and a cluster-wide ID:
//
//	node number * idsPerNode + local ID
//
// The server uses local IDs internally, because it accepts connections before the cluster has
// numbered the node. Replies contain cluster-wide IDs, and commands accept both forms.

// idsPerNode keeps IDs below 2^53 up to meta.MaxNodeNumber, so JavaScript reads them exactly.
const idsPerNode = 1_000_000_000_000

// AdoptNodeNumber derives the range of cluster-wide IDs from the metadata.
func (r *Registry) AdoptNodeNumber(node *cluster.Node, s *meta.State) {
	if m := s.Nodes[node.ID()]; m != nil && m.Incarnation == node.Incarnation() {
		r.idBase.Store(uint64(m.Number) * idsPerNode)
	}
}

// IDBase returns the start of the node's range of cluster-wide IDs, or 0 if the node has no number.
func (r *Registry) IDBase() uint64 { return r.idBase.Load() }

// PublicID converts a local ID to the ID that replies contain.
func (r *Registry) PublicID(local uint64) uint64 { return r.IDBase() + local }

// LocalID converts a cluster-wide ID of this node to a local ID. It returns other IDs unchanged.
func (r *Registry) LocalID(id uint64) uint64 {
	if local := id % idsPerNode; id-local == r.idBase.Load() {
		return local
	}
	return id
}
