// Package slots presents a cluster in the terms of Redis Cluster: masters that own slots, and replicas
// that follow one master each.
//
// A member leads some partitions and follows others, which no Redis node can do. Each member therefore
// appears as two nodes with fixed roles. Its cluster port is a master, even while it owns no slots. Its
// replica port is a replica of one master (replicas.go). CLUSTER SLOTS, SHARDS and NODES are all written
// from one View, so they agree, except on fallback slots (fallback.go).
package slots

import (
	"crypto/sha1" //nolint:gosec // a name, and no proof of anything
	"encoding/hex"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// View is a cluster at one moment. It never changes.
type View struct {
	Nodes    []Node  // the masters in order of name, and then the replicas
	Ranges   []Range // in order of slots
	Members  int     // the number of masters
	Me       int     // index of this member's master, or of its replica on a listed replica port; -1 before it has joined
	Followed int     // index of the master that this member's replica port follows; valid if it is a member
	Epoch    uint64  // sum of the partitions' terms
	Slots    int     // 0 until the cluster has partitions
	Led      int     // slots whose leader responds
	Failed   int     // slots that have had no leader for so long that commands are refused

	fallbacks Fallbacks // Viewer.Fallbacks
}

// Node is a master or a replica.
type Node struct {
	ID      string // 40 hex digits
	Name    cluster.NodeID
	Host    string
	Port    int
	BusPort int
	Up      bool
	Health  string // "online", "leaving" or "failed"; empty without Viewer.Health
	Slots   int    // the number that it owns
	Epoch   uint64 // sum of the terms of the partitions that it, or its master, leads
	Master  int    // index of its master; -1 if it is one
}

// Range is consecutive slots that have the same master and replicas.
type Range struct {
	First, Last int
	Master      int
	Replicas    []int
}

// Viewer describes the client that a View is made for.
type Viewer struct {
	DB            int // whose partitions the view describes
	OnReplicaPort bool
	// AllCopies lists every member that stores a range as its replica, under the member's cluster port.
	// No Redis Cluster has that topology, but the Go SDK needs it to find the nearest copy.
	AllCopies bool
	Encrypted bool // the client uses TLS
	// Health adds each node's health to CLUSTER SLOTS. It also tells the Go SDK that every node accepts its any-key connections.
	Health bool
	// Fallbacks makes CLUSTER SLOTS list several masters even if one member leads every partition (fallback.go).
	Fallbacks Fallbacks
}

// ID returns the ID of a member's master.
func ID(name cluster.NodeID) string { return sum("node:" + name) }

// ReplicaID returns the ID of a member's replica.
func ReplicaID(name cluster.NodeID) string { return sum("replica:" + name) }

// ShardID returns the ID of the shard that a member is the master of.
func ShardID(name cluster.NodeID) string { return sum("shard:" + name) }

func sum(text string) string {
	s := sha1.Sum([]byte(text)) //nolint:gosec // see the import
	return hex.EncodeToString(s[:])
}

// Port returns the port at which this client reaches a node. The cluster port serves clients with and without TLS.
func (v Viewer) Port(n *cluster.NodeInfo) int {
	if n.ClusterPort != 0 {
		return n.ClusterPort
	}
	return n.ClientPort(v.Encrypted)
}

// Of returns the view of a topology. up reports whether a member responds.
func Of(t *cluster.Topology, up func(*cluster.NodeInfo) bool, viewer Viewer) *View {
	index := indexOf(t)
	v := &View{Members: len(t.Nodes), Me: index.find(t.Self), fallbacks: viewer.Fallbacks}
	for i := range t.Nodes {
		n := &t.Nodes[i]
		v.Nodes = append(v.Nodes, Node{ID: ID(n.ID), Name: n.ID, Host: n.Host, Port: viewer.Port(n), BusPort: n.BusPort, Up: up(n), Master: -1})
		if viewer.Health {
			v.Nodes[i].Health = memberHealth(n, v.Nodes[i].Up)
		}
	}
	if len(t.Partitions) > 0 {
		v.Slots = cluster.Slots
	}
	if !viewer.AllCopies {
		v.addReplicas(t, viewer.DB, index)
	}
	for p := range t.Layout().In(viewer.DB).All() {
		v.addPartition(t, p, index, viewer.AllCopies)
	}
	for i := v.Members; i < len(v.Nodes); i++ {
		v.Nodes[i].Epoch = v.Nodes[v.Nodes[i].Master].Epoch
	}
	if replica := v.find(ReplicaID(t.Self)); viewer.OnReplicaPort && replica >= 0 {
		v.Me = replica
	}
	return v
}

func memberHealth(n *cluster.NodeInfo, up bool) string {
	switch {
	case !up:
		return "failed"
	case n.State == "draining":
		return "leaving"
	}
	return "online"
}

// memberIndex maps the name of a member to its position in the topology.
type memberIndex map[cluster.NodeID]int

func indexOf(t *cluster.Topology) memberIndex {
	index := make(memberIndex, len(t.Nodes))
	for i := range t.Nodes {
		index[t.Nodes[i].ID] = i
	}
	return index
}

// find returns -1 for an unknown name.
func (index memberIndex) find(name cluster.NodeID) int {
	if i, known := index[name]; known {
		return i
	}
	return -1
}

// holders returns the members that have a complete copy of a partition, in order of name.
func (index memberIndex) holders(part *cluster.Partition) (list []int) {
	for _, r := range part.Replicas {
		if i, known := index[r.Node]; known && r.Role != meta.Learner {
			list = append(list, i)
		}
	}
	slices.Sort(list)
	return list
}

func (v *View) addPartition(t *cluster.Topology, p int, index memberIndex, allCopies bool) {
	part, l := &t.Partitions[p], t.Layout().Beside(p)
	leader, holders := index.find(part.Leader), index.holders(part)
	v.Epoch += part.Term
	if leader >= 0 {
		v.Nodes[leader].Epoch += part.Term // GLIDE repeats a node's scan if the epoch has changed meanwhile
		if v.Nodes[leader].Up {
			v.Led += l.Width()
		}
	}
	r := Range{First: l.FirstSlot(p), Last: l.LastSlot(p), Master: v.owner(leader, holders)}
	if r.Master < 0 {
		return
	}
	v.Nodes[r.Master].Slots += l.Width()
	if allCopies {
		r.Replicas = slices.DeleteFunc(holders, func(i int) bool { return i == r.Master })
	} else {
		r.Replicas = v.ReplicasOf(r.Master)
	}
	if n := len(v.Ranges); n > 0 && v.Ranges[n-1].continuesWith(&r) {
		v.Ranges[n-1].Last = r.Last
		return
	}
	v.Ranges = append(v.Ranges, r)
}

func (r *Range) continuesWith(next *Range) bool {
	return r.Last+1 == next.First && r.Master == next.Master && slices.Equal(r.Replicas, next.Replicas)
}

// owner returns the master that clients should ask for a partition, which is normally its leader. During an
// election it is another member, which holds the commands until there is a leader, because clients fail
// the commands for a slot that has no master. The result is -1 only before this node is a member.
func (v *View) owner(leader int, holders []int) int {
	if leader >= 0 && v.Nodes[leader].Up {
		return leader
	}
	for _, i := range holders {
		if v.Nodes[i].Up {
			return i
		}
	}
	if leader < 0 {
		return v.Me
	}
	return leader
}

// find returns the index of the node with an ID, or -1.
func (v *View) find(id string) int {
	return slices.IndexFunc(v.Nodes, func(n Node) bool { return n.ID == id })
}

// ReplicasOf returns the indexes of a master's replicas.
func (v *View) ReplicasOf(master int) (list []int) {
	for i := v.Members; i < len(v.Nodes); i++ {
		if v.Nodes[i].Master == master {
			list = append(list, i)
		}
	}
	return list
}
