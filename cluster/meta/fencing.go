package meta

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// This file has the rules for fencing one of two replicas. ../ARBITRATION.md has the safety argument.

const (
	// maxSurvivors ensures that a majority of the survivors is all of them.
	maxSurvivors = 2

	// restartGrace is how long a node of an arbitrating cluster may be unreachable before its replicas
	// are placed elsewhere. Its partitions have a single replica in the meantime.
	restartGrace = 10 * time.Second
)

// Arbitrates is ArbitratesIn for the kind of partition 0, which is durable except in a result of Only.
func (s *State) Arbitrates() bool { return s.ArbitratesIn(s.Partition(0)) }

// ArbitratesIn reports whether the metadata group fences the unreachable replicas of a partition.
func (s *State) ArbitratesIn(p *Partition) bool {
	return p.Cache || s.Replicas == 2 && len(s.Nodes) >= 3 && s.Feature >= FeatureRelease6
}

// CertainlyVotes reports whether the replica is a voter in every configuration that its group may have.
func (r Replica) CertainlyVotes() bool { return r.Role == Voter || r.Role == Leaving }

// VotersExcept returns the replicas that may vote, without the given generation.
func (p *Partition) VotersExcept(generation uint64) []Replica {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return r.Role == Learner || r.Generation == generation })
}

// FencedReplica returns the fenced replica, or nil.
func (p *Partition) FencedReplica() *Replica {
	if i := slices.IndexFunc(p.Replicas, func(r Replica) bool { return r.Generation == p.Fenced }); i >= 0 {
		return &p.Replicas[i]
	}
	return nil
}

// SurvivorsOf returns the replicas that can continue without the given one. It returns nil if they
// might lack an acknowledged write.
func (s *State) SurvivorsOf(p *Partition, fenced *Replica) []Replica {
	rest := p.VotersExcept(fenced.Generation)
	switch {
	case len(rest) > maxSurvivors, !slices.ContainsFunc(rest, Replica.CertainlyVotes):
		return nil
	case slices.ContainsFunc(rest, func(r Replica) bool { return s.Dead(&r) }):
		return nil
	case s.SoleLives(p) && (len(rest) > 1 || rest[0].Generation != p.Sole): // the roles may not match the group yet
		return nil
	}
	return rest
}

func (s *State) fenceReplica(c *Command) error {
	p, r, err := s.replica(c)
	if err != nil {
		return err
	}
	if !s.ArbitratesIn(p) || p.Fenced != 0 || r.Role == Learner || s.SurvivorsOf(p, r) == nil {
		return errtext.Reword(ErrStale, "the replica of partition %d on node %s is unreachable, but cannot be removed safely", c.Partition, c.ID)
	}
	p.Fenced, r.Role, r.Kept = r.Generation, Expelling, c.Demote
	return nil
}

// checkFence refuses a SetRole or Unassign command that would invalidate a takeover in flight.
func (s *State) checkFence(p *Partition, r *Replica, c *Command) error {
	if p.Fenced == 0 || s.Dead(r) {
		return nil
	}
	othersVote := slices.ContainsFunc(p.VotersExcept(r.Generation), Replica.CertainlyVotes)
	var refused bool
	switch {
	case r.Generation == p.Fenced: // it regains its vote only as the last voter of its group
		refused = c.Kind == SetRole && othersVote && c.Role != Learner
	case c.Kind == Unassign:
		refused = r.Role != Learner
	default:
		refused = c.Role == Promoting || c.Role == Expelling && r.CertainlyVotes() && !othersVote
	}
	if refused {
		return errtext.Reword(ErrStale, "cannot change the replicas of partition %d while an unreachable replica is being removed", c.Partition)
	}
	return nil
}

// ReplaceAfter returns how long a member may be unreachable before its replicas are placed elsewhere.
func (s *State) ReplaceAfter(id NodeID, deadAfter time.Duration) time.Duration {
	if s.Arbitrates() && !s.InFullStop(id) && !s.StandsBy(id) {
		return min(deadAfter, restartGrace)
	}
	return deadAfter
}
