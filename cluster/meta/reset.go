package meta

import (
	"slices"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// This file implements partition-loss-policy reset. ../ARBITRATION.md has the safety argument.

// Lease is a node's promise to stop its replicas within Period, unless it commits another renewal.
// The zero value means that the node has made no promise.
type Lease struct {
	Renewal uint64        `json:"renewal"` // the metadata version of the last renewal
	Period  time.Duration `json:"period"`

	Cache CacheLease `json:"cache,omitzero"` // a separate promise for the cache replicas; since FeatureRelease12
}

func (s *State) renewLease(c *Command) error {
	old := s.Nodes[c.ID]
	if s.Feature < FeatureRelease6 || old == nil || old.State == Removed || old.Incarnation != c.Generation || c.Period <= 0 {
		return errtext.Reword(ErrStale, "cannot renew the lease of node %s; the node may have restarted or been removed", c.ID)
	}
	n := *old
	switch {
	case !c.Cache:
		n.Lease.Renewal, n.Lease.Period = s.Version+1, c.Period
	case c.Epoch != uint64(s.CacheResets):
		return errtext.Reword(ErrStale, "node %s has not dropped its old cache replicas yet", c.ID)
	default:
		n.Lease.Cache = CacheLease{Renewal: s.Version + 1, Period: c.Period, Resets: s.CacheResets}
	}
	s.Nodes[c.ID] = &n
	return nil
}

// MayReset reports whether all nodes of p allow a reset, and p cannot form a majority without the
// nodes whose last renewal is listed in expired.
func (s *State) MayReset(p *Partition, expired map[NodeID]uint64) bool {
	running, stopped := 0, 0
	for _, r := range p.Replicas {
		n := s.Nodes[r.Node]
		switch {
		case n != nil && n.State != Removed && n.Lease.Renewal == 0:
			return false
		case r.Role == Learner:
		case s.Dead(&r) || expired[r.Node] == n.Lease.Renewal:
			if r.CertainlyVotes() {
				stopped++
			}
		case r.Generation == p.Sole:
			return false
		default:
			running++
		}
	}
	return s.Feature >= FeatureRelease6 && running <= stopped
}

func (s *State) reset(c *Command) error {
	if c.Cache {
		return s.closeCache(c)
	}
	p, err := s.change(c)
	if err != nil {
		return err
	}
	if p.Cache || p.Epoch != c.Epoch || len(c.Table) != 1 || !s.MayReset(p, c.Expired) {
		return errtext.Reword(ErrStale, "partition %d was not reset, because it may still have a quorum", c.Partition)
	}
	loss := Loss{Partition: c.Partition, Epoch: p.Epoch + 1, Why: c.Why}
	for _, r := range p.Replicas {
		loss.Reset = append(loss.Reset, r.Generation)
	}
	s.recordLoss(loss)
	s.Resets++
	return s.begin(c.Partition, c.Table[0])
}

// CheckTerm refuses a reset that is logged in another term than the one in which it was planned. The
// leader of the later term may have extended the leases that the reset considers expired.
func (s *State) CheckTerm(c *Command, term uint64) error {
	isReset := func(c Command) bool {
		closesOne := c.Cache && c.Partition != 0 // that is always safe, and a partition may ask for it itself
		return c.Kind == Reset && !closesOne || c.Kind == Recreate && c.Cache || c.Kind == BeginCleanup
	}
	if s.Feature >= FeatureRelease7 && c.Term != term && (isReset(*c) || slices.ContainsFunc(c.Batch, isReset)) {
		return errtext.Reword(ErrStale, "no partition was reset, because the leader of the cluster metadata has changed")
	}
	return nil
}

// WasReset reports whether the replica of the given generation was discarded by a reset.
func (s *State) WasReset(generation uint64) bool {
	return slices.ContainsFunc(s.Lost, func(l Loss) bool { return slices.Contains(l.Reset, generation) })
}
