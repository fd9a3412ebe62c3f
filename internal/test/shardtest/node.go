// Package shardtest runs the packages of server/shard without a cluster. The test decides when an entry commits
// or fails, and how a peer replies. It must run in synctest.Test.
package shardtest

import (
	"bytes"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/machine"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Partitions is the number of partitions. The key "b" is in partition 0, and "a" is in partition 1.
const Partitions = 2

// Timeout is the request timeout.
const Timeout = 3 * time.Second

// The members of the topology. A test creates only the nodes that it needs.
const (
	A cluster.NodeID = "A"
	B cluster.NodeID = "B"
	C cluster.NodeID = "C"
)

// Node is a host with its replicas. It does no periodic work.
type Node struct {
	replica.Homes // must be set before a replica with a prepared transaction ticks

	Cluster  *Cluster
	Host     *host.Host
	Rounds   *host.Rounds
	Leaders  *host.Leaders
	Demand   *host.Demand
	Replicas []*replica.Replica
	Machine  *machine.Machine

	t  *testing.T
	db int // of its calls
}

var commands = sync.OnceValues(func() (*command.Table, error) { return command.NewTable(command.Data()) })

// New returns the node id of a topology in which A leads all partitions in term 1.
func New(t *testing.T, id cluster.NodeID) *Node {
	t.Helper()
	table, err := commands()
	Equal(t, err, nil)
	ks, err := store.Open(store.Options{Partitions: Partitions, Seed: 7})
	Equal(t, err, nil)
	settings := &command.Settings{MaxString: 512 << 20}
	h := host.New(host.Config{
		Engine: engine.New(ks, func(p engine.HandlerPanic) { panic(p) }), Table: table, Settings: func() *command.Settings { return settings },
		Logger: slog.New(slog.DiscardHandler), Clock: clock.New(nil), RequestTimeout: Timeout,
	}, func() uint64 { return uint64(id[0]) << 32 })
	n := &Node{t: t, Cluster: newCluster(id), Host: h, Rounds: new(host.Rounds), Demand: host.NewDemand(h)}
	n.Leaders = host.NewLeaders(h, func(p int) bool { return n.Replicas[p].Leads() })
	shared := replica.NewShared(h, n.Rounds, n, replica.Hooks{})
	for p, m := range marks.NewStates(h.Engine, h.Table, h) {
		n.Replicas = append(n.Replicas, replica.New(h, shared, p, m))
	}
	n.Machine = machine.New(h, n.Rounds, shared, n.Replicas, machine.Config{})
	h.Join(n.Cluster)
	n.Machine.Join()
	n.Machine.Memory().Start()
	h.Start(func() {})
	for p := range Partitions {
		Elect(p, A, n)
	}
	t.Cleanup(n.close)
	return n
}

func (n *Node) close() {
	n.Host.Close()
	n.Machine.Memory().Close()
	for p := range n.Cluster.Topology().Partitions {
		Elect(p, "", n)
		for _, pr := range n.Proposals(p) {
			pr.Done(cluster.ErrUnknown)
		}
	}
	n.Host.Wait()
	synctest.Wait()
	n.Host.Keyspace.Close()
}

// Elect starts the next term of partition p on the given nodes. leader is "" if there is none.
func Elect(p int, leader cluster.NodeID, nodes ...*Node) {
	for _, n := range nodes {
		topology := *n.Cluster.Topology()
		topology.Partitions = slices.Clone(topology.Partitions)
		topology.Partitions[p].Leader = leader
		topology.Partitions[p].Term++
		n.Cluster.topology.Store(&topology)
		n.Machine.Lead(p, n.Cluster.Term(p), leader == n.Cluster.id)
	}
}

// CachePartition is the number of the partition that RestartCache creates.
const CachePartition = Partitions

// RestartCache begins the next epoch of an empty cache on the given nodes, and makes their calls use its database.
func RestartCache(leader cluster.NodeID, nodes ...*Node) {
	for _, n := range nodes {
		n.db = 1
		n.Host.AdoptCache(1, meta.Cache{Databases: []int{n.db}, Version: 1})
		n.Machine.Lead(CachePartition, 0, false)
		n.Machine.Drop(CachePartition)

		topology := *n.Cluster.Topology()
		cache := cluster.Partition{Epoch: topology.Partition(CachePartition).Epoch + 1, Replicas: topology.Partitions[0].Replicas}
		topology.Keys, topology.Partitions = n.Host.Layout(), append(slices.Clone(topology.Partitions[:Partitions]), cache)
		n.Cluster.topology.Store(&topology)
	}
	Elect(CachePartition, leader, nodes...)
}

// Settle returns when the node can make no progress without the test or a timer.
func (n *Node) Settle() {
	synctest.Wait()
	n.Rounds.Start()
	synctest.Wait()
}

// Proposals takes the pending proposals of partition p.
func (n *Node) Proposals(p int) []*Proposal {
	n.Settle()
	return take(n.Cluster, &n.Cluster.proposals, func(pr *Proposal) bool { return pr.Partition == p })
}

// Proposal takes the only pending proposal of partition p, which must have the given kind.
func (n *Node) Proposal(p int, kind uint8) *Proposal {
	n.t.Helper()
	pr := Only(n.t, n.Proposals(p))
	e, err := wire.ReadEntry(pr.Entry)
	if err != nil || e.Kind != kind {
		n.t.Fatalf("the entry has kind %d, want %d (error: %v)", e.Kind, kind, err)
	}
	return pr
}

// Commit applies the result of Proposal on this node and the followers.
func (n *Node) Commit(p int, kind uint8, followers ...*Node) {
	n.t.Helper()
	n.Apply(p, n.Proposal(p, kind), followers...)
}

// Apply commits a proposal of partition p on this node and the followers.
func (n *Node) Apply(p int, pr *Proposal, followers ...*Node) {
	for _, to := range append([]*Node{n}, followers...) {
		to.Machine.Apply(p, to.Cluster.Applied(p)+1, n.Cluster.Term(p), bytes.Clone(pr.Entry))
		to.Cluster.applied[p].Add(1)
	}
	pr.Done(nil)
	n.Settle()
}

// Messages takes the messages of one kind that the node has sent.
func (n *Node) Messages(kind uint8) []*Message {
	n.Settle()
	return take(n.Cluster, &n.Cluster.messages, func(m *Message) bool { return m.Kind == kind })
}

// Deliver passes messages to the node's handlers.
func (n *Node) Deliver(messages ...*Message) {
	n.t.Helper()
	for _, m := range messages {
		Equal(n.t, m.To, n.Cluster.id)
		n.Cluster.handlers[m.Kind](m.From, m.Body, func(reply []byte) { m.Reply(bytes.Clone(reply), nil) })
		n.Settle()
	}
}
