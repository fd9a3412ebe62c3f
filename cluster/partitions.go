package cluster

import (
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/meta"
)

// This file has the calls about the replicas on this node. The server makes many of them for each command, so they
// reach package replicas without an interface or a lock.

// SetSync changes Options.Sync, for the logs of all partitions. After "always" all that
// was acknowledged before is on the disk, too.
func (n *Node) SetSync(mode string) error { return n.replicas.SetSync(mode) }

// Failovers returns how often this node has replaced each leader of a partition by an election.
func (n *Node) Failovers() map[NodeID]uint64 { return n.replicas.Failovers() }

// Replication is how many entries this node's copies have applied, of all partitions
// together, and what other nodes' copies lack of those that are led here.
func (n *Node) Replication() (applied uint64, behind map[NodeID]Behind) {
	return n.replicas.Replication()
}

// WALFailed reports whether the cluster keeps a WAL and a member's disk has write errors.
func (n *Node) WALFailed(id NodeID) bool { return n.replicas.WALFailed(id) }

// Unwritable reports whether this node leads a partition that cannot commit entries because of disk
// errors, and that no other node can take over. Writes keep waiting for a disk that only hangs.
func (n *Node) Unwritable(p int) bool { return n.replicas.Unwritable(p) }

// GrantReadLease grants or extends the lease of a follower of p that is in the given epoch and term.
// Before it starts a new lease, it calls fresh, which may refuse and must not block.
func (n *Node) GrantReadLease(p int, to NodeID, epoch, term uint64, fresh func() bool) (ReadLease, bool) {
	return n.replicas.GrantReadLease(p, to, epoch, term, fresh)
}

// AnnounceTo sends the commit index of p to a node that holds a read lease, unless the node already has it.
func (n *Node) AnnounceTo(p int, to NodeID) { n.replicas.AnnounceTo(p, to) }

// HasReadLeases reports whether a follower may be serving reads of p under a lease from this node.
func (n *Node) HasReadLeases(p int) bool { return n.replicas.HasReadLeases(p) }

// WithoutReadLeases waits until all leases that this node has granted have ended, and grants none while f runs.
func (n *Node) WithoutReadLeases(f func()) { n.replicas.WithoutReadLeases(f) }

// SaveProgress returns a counter that grows while replicas are being saved or loaded.
func (n *Node) SaveProgress() int64 { return n.replicas.SaveProgress() }

// Propose hands an entry to the partition's group. done is called once, from
// any goroutine, and must be quick: nil means committed and applied here;
// ErrNotLeader and ErrBusy surely not logged; ErrUnknown that it may be
// committed later. The entry belongs to the cluster from now on, unless done gets ErrBusy,
// before Propose returns: then the Machine's method Room(p), if it has one, is called when
// entries are taken again. The caller keeps its own reference to an entry from bufpool.
func (n *Node) Propose(p int, entry []byte, done func(error)) { n.replicas.Propose(p, entry, done) }

// Readable says whether this node leads p and has applied its term's first
// entry: read, then ask LeaseHolds.
func (n *Node) Readable(p int) bool { return n.replicas.Readable(p) }

// LeaseHolds says, after a read, whether no other leader can have acknowledged
// a write of p before the read ended.
func (n *Node) LeaseHolds(p int) bool { return n.replicas.LeaseHolds(p) }

// Leads is the term in which this node leads p and may read; 0: it does not.
func (n *Node) Leads(p int) uint64 { return n.replicas.Leads(p) }

// Term is the term of p's group as this node knows it, 0 where it has no replica.
func (n *Node) Term(p int) uint64 { return n.replicas.Term(p) }

// Epoch is that of this node's replica of p, 0 where it has none.
func (n *Node) Epoch(p int) uint64 { return n.replicas.Epoch(p) }

// AnnounceRecords reports whether the metadata knows that partition p has tag sets or counters in the given databases.
// If not, it starts to record that, and may call committed afterwards. Until then, no such key may be acknowledged.
func (n *Node) AnnounceRecords(p int, databases []int, committed func()) (known bool) {
	return n.replicas.AnnounceRecords(p, databases, committed)
}

// Applied is the index of the last entry that this node's Machine has seen of p.
func (n *Node) Applied(p int) uint64 { return n.replicas.Applied(p) }

// Barrier calls done with nil once a majority has confirmed, after the call,
// that this node leads p: a read that begins then is linearizable.
func (n *Node) Barrier(p int, done func(error)) { n.replicas.Barrier(p, done) }

// Broken tells that the Machine's state of p is not what the log says: the
// replica answers nobody any more and is rebuilt under a new generation.
func (n *Node) Broken(p int, why error) { n.replicas.Broken(p, why) }

// SetDiskSpace publishes a measurement of this node's disk in the status.
func (n *Node) SetDiskSpace(s health.Space) { n.replicas.SetSpace(s) }

// DiskSpace returns the value that SetDiskSpace has set.
func (n *Node) DiskSpace() health.Space { return n.replicas.Space() }

// ExtendWAL does what Options.ExtendWAL does, while the node runs. The node must have a WAL.
func (n *Node) ExtendWAL(path string) { n.replicas.ExtendWAL(path) }

// DiskSharers returns the number of members with a WAL on this node's file system, including this node.
func (n *Node) DiskSharers() int {
	s, sharers := n.Meta(), 1
	for id, m := range s.Nodes { // order: counted
		if id != n.me.Node && m.State != meta.Removed && m.Volume != "" && m.Volume == n.proc.Volume() {
			sharers++
		}
	}
	return sharers
}

// ReclaimDisk starts to replace the WAL with snapshots, and closes the channel when that has ended. The node must have a WAL.
func (n *Node) ReclaimDisk() <-chan struct{} { return n.replicas.Reclaim() }
