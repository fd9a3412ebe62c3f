package peers

import (
	"iter"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// Topology is what this node knows of the cluster. It never changes; a newer
// one has a larger Version.
type Topology struct {
	Version    uint64
	ClusterID  string // "" before the node belongs to a cluster
	Name       string
	Self       meta.NodeID
	HashSeed   uint64          // secret: of the key hash
	Replicas   int             // copies wanted of each durable partition
	Arbitrates bool            // a durable partition can continue with one of two replicas; a cache partition always can
	SplitEpoch uint64          // the epoch in which a split has created the partitions, or 0
	Keys       *layout.Cluster // nil means that all Partitions are durable; see Layout
	Partitions []Partition     // by number, which may have a gap; see All
	Nodes      []NodeInfo      // in order of ID
	index      map[meta.NodeID]int
}

// Partition is one partition's place.
type Partition struct {
	Leader   meta.NodeID // "" while unknown
	Term     uint64      // in which Leader was seen to lead
	Epoch    uint64
	Replicas []Replica
}

// Replica is one copy of a partition.
type Replica struct {
	Node meta.NodeID
	Role meta.Role
	Dead bool // its data is proven lost, for example after a restart without persistence
}

// NodeInfo is one member.
type NodeInfo struct {
	ID          meta.NodeID
	Incarnation uint64
	Host        string
	Port        int
	ClusterPort int
	ReplicaPort int // 0 if it has none
	BusPort     int
	HTTPPort    int
	Zone        string
	State       string // alive, suspected, dead, draining, removed
	Alive       bool   // by gossip; a hint, never a proof
	Release     string // of the program
	TLSPort     int    // 0 if it has none; equal to Port if it accepts only TLS
}

// ClientPort returns the member's port for a client that does or does not use TLS. If the member
// has only one port, it returns that port.
func (n *NodeInfo) ClientPort(encrypted bool) int {
	if encrypted && n.TLSPort != 0 {
		return n.TLSPort
	}
	return n.Port
}

// Node finds a member by its ID.
func (t *Topology) Node(id meta.NodeID) (*NodeInfo, bool) {
	i, ok := t.index[id]
	if !ok {
		return nil, false
	}
	return &t.Nodes[i], true
}

// Layout returns the mapping of keys to partitions. It has none until the cluster has formed.
func (t *Topology) Layout() *layout.Cluster {
	if t.Keys == nil {
		return layout.NewCluster(layout.New(len(t.Partitions)))
	}
	return t.Keys
}

// All yields the partitions of both kinds, with their numbers.
func (t *Topology) All() iter.Seq2[int, Partition] {
	return func(yield func(int, Partition) bool) {
		for p := range t.Layout().All() {
			if !yield(p, t.Partitions[p]) {
				return
			}
		}
	}
}

// Any reports whether some partition satisfies f.
func (t *Topology) Any(f func(Partition) bool) bool {
	for _, part := range t.All() {
		if f(part) {
			return true
		}
	}
	return false
}

// Durable returns the durable partitions, which are numbered from 0.
func (t *Topology) Durable() []Partition { return t.Partitions[:t.Layout().Durable().Count()] }

// Partition returns partition p, or the zero value if it does not exist yet.
func (t *Topology) Partition(p int) Partition {
	if p >= len(t.Partitions) {
		return Partition{}
	}
	return t.Partitions[p]
}
