package shardtest

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

// Proposal is an entry that has neither committed nor failed.
type Proposal struct {
	Partition int
	Entry     []byte
	Done      func(error)
}

// Message is a call or cast that has not been delivered.
type Message struct {
	From, To cluster.NodeID
	Kind     uint8
	Body     []byte
	Reply    func([]byte, error)
}

// Cluster is a host.Cluster that only records proposals and messages.
type Cluster struct {
	NoMajority atomic.Bool  // there is no lease, and barriers fail
	Resyncs    atomic.Int32 // counts the calls of Broken

	id       cluster.NodeID
	started  time.Time
	topology atomic.Pointer[cluster.Topology]
	applied  [CachePartition + 1]atomic.Uint64
	handlers map[uint8]func(cluster.NodeID, []byte, func([]byte))

	mu        sync.Mutex // guards the fields below
	proposals []*Proposal
	messages  []*Message
}

func newCluster(id cluster.NodeID) *Cluster {
	c := &Cluster{id: id, started: time.Now(), handlers: map[uint8]func(cluster.NodeID, []byte, func([]byte)){}}
	topology, partition := &cluster.Topology{HashSeed: 7}, cluster.Partition{Epoch: 1}
	for _, member := range []cluster.NodeID{A, B, C} {
		topology.Nodes = append(topology.Nodes, cluster.NodeInfo{ID: member, Alive: true})
		partition.Replicas = append(partition.Replicas, cluster.Replica{Node: member, Role: meta.Voter})
	}
	topology.Partitions = slices.Repeat([]cluster.Partition{partition}, Partitions)
	c.topology.Store(topology)
	return c
}

// take removes the matching elements from one of c's lists.
func take[T any](c *Cluster, list *[]T, match func(T) bool) (taken []T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var kept []T
	for _, x := range *list {
		if match(x) {
			taken = append(taken, x)
		} else {
			kept = append(kept, x)
		}
	}
	*list = kept
	return taken
}

// Propose records a proposal.
func (c *Cluster) Propose(p int, entry []byte, done func(error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.proposals = append(c.proposals, &Proposal{p, bytes.Clone(entry), done})
}

// CallAsync records a message.
func (c *Cluster) CallAsync(to cluster.NodeID, kind uint8, body []byte, done func([]byte, error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.messages = append(c.messages, &Message{c.id, to, kind, bytes.Clone(body), done})
}

// Cast records a message whose reply is ignored.
func (c *Cluster) Cast(to cluster.NodeID, kind uint8, body []byte) {
	c.CallAsync(to, kind, body, func([]byte, error) {})
}

// Barrier succeeds if the lease holds.
func (c *Cluster) Barrier(p int, done func(error)) {
	if c.LeaseHolds(p) {
		go done(nil)
	} else {
		go done(cluster.ErrNotLeader)
	}
}

// Handle registers a handler for Node.Deliver.
func (c *Cluster) Handle(kind uint8, f func(cluster.NodeID, []byte, func([]byte))) {
	c.handlers[kind] = f
}

// ID implements host.Cluster.
func (c *Cluster) ID() cluster.NodeID { return c.id }

// Readable implements host.Cluster.
func (c *Cluster) Readable(p int) bool { return c.Topology().Partitions[p].Leader == c.id }

// LeaseHolds implements host.Cluster.
func (c *Cluster) LeaseHolds(p int) bool { return c.Readable(p) && !c.NoMajority.Load() }

// Term implements host.Cluster.
func (c *Cluster) Term(p int) uint64 { return c.Topology().Partitions[p].Term }

// Broken implements host.Cluster.
func (c *Cluster) Broken(int, error) { c.Resyncs.Add(1) }

// Topology implements host.Cluster.
func (c *Cluster) Topology() *cluster.Topology { return c.topology.Load() }

// OnTopology implements host.Cluster.
func (c *Cluster) OnTopology(f func(*cluster.Topology)) { f(c.Topology()) }

// Responds implements host.Cluster.
func (c *Cluster) Responds(cluster.NodeID) bool { return true }

// Await implements host.Cluster.
func (c *Cluster) Await(uint8) {}

// OnDisconnect implements host.Cluster.
func (c *Cluster) OnDisconnect(func(cluster.NodeID)) {}

// Now implements host.Cluster.
func (c *Cluster) Now() time.Duration { return time.Since(c.started) }

// Applied implements host.Cluster.
func (c *Cluster) Applied(p int) uint64 { return c.applied[p].Load() }

// Epoch implements host.Cluster.
func (c *Cluster) Epoch(p int) uint64 { return c.Topology().Partition(p).Epoch }

// Feature implements host.Cluster.
func (c *Cluster) Feature() uint32 { return meta.OldestProtocol }

// Recovering implements host.Cluster.
func (c *Cluster) Recovering() bool { return false }

// GrantReadLease implements host.Cluster.
func (c *Cluster) GrantReadLease(int, cluster.NodeID, uint64, uint64, func() bool) (cluster.ReadLease, bool) {
	return cluster.ReadLease{}, false
}

// AnnounceTo implements host.Cluster.
func (c *Cluster) AnnounceTo(int, cluster.NodeID) {}

// HasReadLeases implements host.Cluster.
func (c *Cluster) HasReadLeases(int) bool { return false }

// WithoutReadLeases implements host.Cluster.
func (c *Cluster) WithoutReadLeases(f func()) { f() }
