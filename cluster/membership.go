package cluster

import (
	"context"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/secret"
)

// This file has the calls about the members: their metadata, addresses, health and admission.

// Starting reports whether this node's replicas have yet to catch up for the first time.
func (n *Node) Starting() bool { return n.proc.Starting() }

// Now is the clock of leases: read it once, after the reads of a batch.
func (n *Node) Now() time.Duration { return n.proc.Now() }

// ProposeMeta commits a change of the metadata, wherever the meta group's leader
// is. done is called once: nil when the command was applied, there and here;
// meta's errors when it was refused; ErrUnknown or ErrNotLeader otherwise.
func (n *Node) ProposeMeta(cmd meta.Command, done func(error)) { n.metadata.ProposeMeta(cmd, done) }

// Meta is the metadata as this node has it. It never changes; a later call may give a newer one.
func (n *Node) Meta() *meta.State { return n.metadata.Meta() }

// OnMetadata has f called with the metadata whenever it has changed, one call at a time, from
// the node's own goroutine, before partitions that it places here are opened and before
// a topology that follows from it is published: so whoever is served finds in force what
// the metadata says of settings and users. First, at once, with the present one.
func (n *Node) OnMetadata(f func(*meta.State)) { n.metadata.OnMetadata(f) }

// Feature is the protocol version that all members speak: what a newer one brought
// must not be used before. It never falls.
func (n *Node) Feature() uint32 { return n.metadata.Feature() }

// AwaitMetadata calls done, from any goroutine, once the metadata here has a version. It must
// be quick.
func (n *Node) AwaitMetadata(version uint64, done func()) { n.metadata.AwaitMetadata(version, done) }

// MetaEnd tells what this node's log of the metadata ends with: of several
// survivors the one with the largest (term, index) is the one to recover from.
func (n *Node) MetaEnd() (term, index uint64) { return n.metadata.MetaEnd() }

// StoredMeta returns Meta, except on a restarted node without a metadata leader. There it returns
// the state that Recover would start from, which may include uncommitted changes.
func (n *Node) StoredMeta() *meta.State { return n.metadata.StoredMeta() }

// Linked are the nodes that a connection stands to and that respond. To one that died none
// does, long before gossip suspects it; to one that this node has not talked to yet neither.
// One that hangs, or was cut off, keeps its connections and does not respond. One that other
// nodes pass calls on to is linked.
func (n *Node) Linked() map[NodeID]bool { return n.peers.Linked() }

// Responds tells whether a node does, as far as this one knows: one that was not asked lately
// is asked, and taken to respond until it has had time to.
func (n *Node) Responds(id NodeID) bool { return n.peers.Responds(id) }

// SetSecrets changes Options.Secrets of a node that has some: first all nodes get the next
// one before the present one, then the next one alone.
func (n *Node) SetSecrets(r secret.Ring) error { return n.peers.SetSecrets(r) }

// Topology is the newest view of the cluster.
func (n *Node) Topology() *Topology { return n.peers.Topology() }

// OnTopology has f called with each newer view, one call at a time, from the
// node's own goroutine; first, at once, with the present one. It must be quick.
func (n *Node) OnTopology(f func(*Topology)) { n.peers.OnTopology(f) }

// Health returns this node's assessment of itself, or the latest one that another member has reported.
func (n *Node) Health(id NodeID) health.State { return n.watch.Health(id) }

// NoteOverload records that clients send more work than this node has CPU time for. The resulting delays do not demote it.
func (n *Node) NoteOverload() { n.watch.NoteOverload() }

// DisksFull reports whether this node's disk and so many others have write errors that no durable partition
// can commit a write. Reads continue in that state.
func (n *Node) DisksFull() bool { return n.watch.DisksFull() }

// Import waits until the node is a member. If the cluster is waiting for this node's data, Import
// calls load to fill the Machine and replicates the result. It reports whether the cluster has
// imported this node's data, now or earlier. Call it once, after Start.
func (n *Node) Import(ctx context.Context, load func() error) (imported bool, err error) {
	return n.joiner.Import(ctx, load)
}

// ImportPending reports whether the node's directory records an unfinished import.
func (n *Node) ImportPending() bool { return n.joiner.ImportPending() }

// Links are the bus's connections to other nodes.
func (n *Node) Links() []bus.Link { return n.proc.Bus().Links() }
