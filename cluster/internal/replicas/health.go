package replicas

import (
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/quorum"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// SetCandidacy is also called periodically, for groups that were being opened during a change.
func (h *Host) SetCandidacy() {
	h.each(func(r *replica) { r.group.SetCandidacy(r.candidacy()) })
	if g := h.metadata.Group(); g != nil {
		g.SetCandidacy(h.watch.MetaCandidacy())
	}
}

func (r *replica) candidacy() group.Candidacy {
	if r.cache {
		return r.host.watch.CacheCandidacy()
	}
	return r.host.watch.Candidacy()
}

// IsolateReplicas makes the replicas on a failed disk behave like dead ones, so that elections and
// fencing replace them. A replica keeps running if its group cannot continue without it, because a
// leader can still serve reads. In the metadata group only a leader is isolated, because a follower
// delays nobody and must go on confirming the leader's barriers.
func (h *Host) IsolateReplicas(diskFailed bool) {
	arbitrates := h.metadata.Meta().Arbitrates()
	h.each(func(r *replica) {
		r.isolated.Store(diskFailed && h.logs(r.p) && h.continuesWithoutMe(r.group, arbitrates))
	})
	if g := h.metadata.Group(); g != nil {
		leader, _ := g.Leader()
		node, _ := wire.ServerOf(leader)
		h.metadata.Isolate(diskFailed && node == h.me.Node && h.continuesWithoutMe(g, false))
	}
}

// continuesWithoutMe reports whether enough of a group's other voters respond and have a working disk.
func (h *Host) continuesWithoutMe(g *group.Group, arbitrates bool) bool {
	works := func(id meta.NodeID) bool {
		return id != h.me.Node && id != "" && !h.watch.Health(id).DiskSuspect && h.peers.Responds(id)
	}
	return quorum.CanCommit(quorum.VotersOf(g), arbitrates && quorum.IsMajority(h.metadata.Electorate(), works), works)
}

// DiskWait returns how long the slowest running Raft write of a replica has taken so far.
func (h *Host) DiskWait() (longest time.Duration) {
	h.each(func(r *replica) { longest = max(longest, r.group.DiskWait()) })
	return longest
}

// WALFailed reports whether the cluster keeps a WAL and a member's disk has write errors.
func (h *Host) WALFailed(id meta.NodeID) bool {
	return h.wal != nil && h.watch.Health(id).Cause == health.DiskError
}

// Unwritable reports whether this node leads a partition that cannot commit entries because of disk
// errors, and that no other node can take over. Writes keep waiting for a disk that only hangs.
func (h *Host) Unwritable(p int) bool {
	r := h.replicaOf(p)
	if r == nil || h.wal == nil || r.cache || r.group.Leads() == 0 {
		return false
	}
	works := func(id meta.NodeID) bool { return h.watch.Health(id).Cause != health.DiskError }
	voters := quorum.VotersOf(r.group)
	canFence := !quorum.IsMajority(voters, works) && h.metadata.Meta().Arbitrates() && quorum.IsMajority(h.metadata.Electorate(), works)
	return !works(h.me.Node) || !quorum.CanCommit(voters, canFence, works)
}

// disksAllowTransfer reports whether the disks would let a new leader on the given node commit its opener.
// Until then it cannot serve reads, whereas the current leader needs no disk for them.
func (r *replica) disksAllowTransfer(to meta.NodeID) bool {
	h := r.host
	works := func(id meta.NodeID) bool {
		if id == h.me.Node {
			return h.watch.DiskError() == nil // a leader whose disk is only slow should hand over
		}
		return !h.watch.Health(id).DiskSuspect
	}
	canFence := h.metadata.Meta().Arbitrates() && quorum.IsMajority(h.metadata.Electorate(), works)
	return !h.logs(r.p) || works(to) && quorum.CanCommit(quorum.VotersOf(r.group), canFence, works)
}
