package replicas

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// This file detects stalled partitions and carries out takeovers. See cluster/ARBITRATION.md.

// openingGrace returns the additional time that a newly opened replica gives its peer to open.
func (h *Host) openingGrace() time.Duration { return 20 * h.options.Heartbeat }

func (r *replica) arbitrates() bool { return r.cache || r.host.metadata.Meta().Arbitrates() }

// noteLeaderChange restarts the replica's stall timer.
func (r *replica) noteLeaderChange(leader group.ServerID) {
	r.stallsFrom.Store(int64(r.host.proc.Now()))
	if leader == "" && r.arbitrates() {
		r.host.proc.ReportNow()
	}
}

// stalledFor returns how long a leaderless replica has waited. It returns 0 if the cluster does not
// arbitrate or the replica cannot take over.
func (r *replica) stalledFor() time.Duration {
	if !r.arbitrates() || r.broken.Load() {
		return 0
	}

	// While this node heard nobody, its peer may have been well.
	stalled := max(0, r.host.proc.Now()-time.Duration(r.stallsFrom.Load()))
	return min(stalled, cmp.Or(r.host.watch.Lapses().Since, stalled))
}

// takeOver continues the partition without the fenced replica that the order names.
func (r *replica) takeOver(ctx context.Context, o wire.Order) error {
	var survivors []group.ServerID
	for _, s := range o.Survivors {
		survivors = append(survivors, wire.ServerID(s))
	}

	if o.Replica.Kept {
		demoted, err := r.group.TakeOverAndKeep(ctx, wire.ServerID(o.Replica), survivors, o.End.Term, o.End.Index)
		if demoted {
			r.host.log.Warn("an unreachable cache replica was fenced. The partition stays available with one copy, until the replica has caught up or is replaced", "partition", r.p, "fenced", o.Replica.Node)
		}
		return err
	}

	removed, err := r.group.TakeOver(ctx, wire.ServerID(o.Replica), survivors)
	if removed {
		r.host.log.Warn("an unreachable replica was fenced (removed from its partition). The partition stays available. Redundancy is reduced until a new replica has resynced", "partition", r.p, "fenced", o.Replica.Node)
	}
	return err
}

// needsFence reports whether one of the given voters is a live peer in an arbitrating cluster.
// Such a peer must be fenced before it is removed, or it could be chosen as the survivor itself.
func (r *replica) needsFence(voters []uint64) bool {
	s := r.host.metadata.Meta()
	return r.arbitrates() && slices.ContainsFunc(s.Partition(r.p).Replicas, func(peer meta.Replica) bool {
		return peer.Generation != r.generation && slices.Contains(voters, peer.Generation) && !s.Dead(&peer)
	})
}
