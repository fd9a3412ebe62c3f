package cluster

import (
	"errors"
	"io"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// NodeID names a node for as long as its dir lives. It is never an address.
type NodeID = meta.NodeID

// Machine is what the partitions' groups replicate. Calls for one partition
// never overlap; calls for different ones do.
type Machine interface {
	// Apply runs one committed entry, which is valid during the call. One above RecycleLimit stays valid.
	Apply(p int, index, term uint64, entry []byte)
	// Snapshot marks the state after the last Apply; it is read while Apply goes on.
	Snapshot(p int) (Snapshot, error)
	// Restore replaces the state. An error leaves it broken: the replica is rebuilt.
	Restore(p int, r io.Reader) error
	// Drop forgets the partition: its replica has left this node.
	Drop(p int)
	// Lead tells that leadership was gained (and the term's first entry
	// applied) or lost.
	Lead(p int, term uint64, leads bool)
}

// Snapshot is a partition's state at one index.
type Snapshot interface {
	WriteTo(w io.Writer) (int64, error)
	Close()
}

// What went wrong with a proposal or a call, for errors.Is.
var (
	// ErrNotLeader: the entry was surely not logged; this node does not lead the partition.
	ErrNotLeader = errors.New("the request reached a node that is not the leader")
	// ErrUnknown: the entry may be committed later, or the call may have been answered.
	ErrUnknown = errors.New("the request was not confirmed and may or may not have taken effect")
	// ErrUnsent: the call surely never left this node.
	ErrUnsent = errors.New("the request was not sent")
	// ErrBusy: the entry was surely not logged, since the log is at its bound, or leadership is
	// being transferred; try again soon.
	ErrBusy = errors.New("writes are paused because the Raft log is full or the leader is changing; retry shortly")
	// ErrUnhandled: the node called does not know the kind of call, for it is of an earlier release.
	ErrUnhandled = bus.ErrUnhandled
	// ErrClosed: the node is closing; nothing was done.
	ErrClosed = errors.New("this node is shutting down")
)

// Topology is what this node knows of the cluster. It never changes; a newer
// one has a larger Version.
type Topology struct {
	Version    uint64
	ClusterID  string // "" before the node belongs to a cluster
	Name       string
	Self       NodeID
	HashSeed   uint64 // secret: of the key hash
	Replicas   int    // copies wanted of each partition
	Arbitrates bool   // a partition can continue with one of two replicas
	SplitEpoch uint64 // the epoch in which a split has created the partitions, or 0
	Colocated  *layout.Rules
	Partitions []Partition
	Nodes      []NodeInfo // in order of ID
	index      map[NodeID]int
}

// Partition is one partition's place.
type Partition struct {
	Leader   NodeID // "" while unknown
	Term     uint64 // in which Leader was seen to lead
	Epoch    uint64
	Replicas []Replica
}

// Replica is one copy of a partition.
type Replica struct {
	Node NodeID
	Role meta.Role
	Dead bool // its data is proven lost, for example after a restart without persistence
}

// NodeInfo is one member.
type NodeInfo struct {
	ID          NodeID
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
func (t *Topology) Node(id NodeID) (*NodeInfo, bool) {
	i, ok := t.index[id]
	if !ok {
		return nil, false
	}
	return &t.Nodes[i], true
}

// Layout returns the mapping of keys to partitions. It has none until the cluster has formed.
func (t *Topology) Layout() layout.Layout { return layout.New(len(t.Partitions)).With(t.Colocated) }

// Partition returns partition p, or the zero value if it does not exist yet.
func (t *Topology) Partition(p int) Partition {
	if p >= len(t.Partitions) {
		return Partition{}
	}
	return t.Partitions[p]
}

// PartitionOf maps a slot (0..16383) to its partition.
func (t *Topology) PartitionOf(slot int) int { return t.Layout().OfSlot(slot) }

// Slots is the number of hash slots that clients see.
const Slots = 16384
