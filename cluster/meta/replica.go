package meta

import (
	"slices"

	"github.com/cachedserver/cached/internal/errtext"
)

// change gives a copy of a partition to be edited, put in the state already.
func (s *State) change(c *Command) (*Partition, error) {
	if !s.Layout().Has(c.Partition) {
		return nil, errtext.Reword(ErrRefused, "internal error: partition %d does not exist", c.Partition)
	}
	next := *s.Partitions[c.Partition]
	next.Replicas = slices.Clone(next.Replicas)
	s.Partitions[c.Partition] = &next
	return &next, nil
}

// replica finds the very replica that a command means.
func (s *State) replica(c *Command) (*Partition, *Replica, error) {
	p, err := s.change(c)
	if err != nil {
		return nil, nil, err
	}
	r := p.Find(c.ID)
	if r == nil || r.Generation != c.Generation {
		return nil, nil, errtext.Reword(ErrStale, "the replica of partition %d on node %s has already been removed or replaced", c.Partition, c.ID)
	}
	return p, r, nil
}

func (s *State) assign(c *Command) error {
	p, err := s.change(c)
	if err != nil {
		return err
	}
	n := s.Nodes[c.ID]
	switch {
	case p.Epoch != c.Epoch || p.Epoch == 0 || p.Closed():
		return errtext.Reword(ErrStale, "partition %d was recreated while the request was in progress", c.Partition)
	case n == nil || n.State == Removed:
		return errtext.Reword(ErrNoNode, "cannot add a replica on %s: no such node in the cluster", c.ID)
	case p.Find(c.ID) != nil:
		return errtext.Reword(ErrStale, "node %s already has a replica of partition %d", c.ID, c.Partition)
	case len(p.Replicas) > MaxReplicas:
		return errtext.Reword(ErrRefused, "cannot add a replica, because partition %d already has %d replicas", c.Partition, len(p.Replicas))
	}
	if c.Replaces != "" {
		old := p.Find(c.Replaces)
		if old == nil {
			return errtext.Reword(ErrStale, "node %s no longer has a replica of partition %d", c.Replaces, c.Partition)
		}
		if old.Role == Voter {
			old.Role = Leaving
		}
	}
	s.Generation++
	p.NoRoom = ""
	p.Replicas = append(p.Replicas, Replica{Node: c.ID, Lineage: n.LineageOf(p.Cache), Generation: s.Generation, Role: Learner, Cache: p.Cache})
	return nil
}

// mayFollow are the roles that a role may turn into.
var mayFollow = [...][]Role{
	Learner:   {Promoting},
	Promoting: {Voter, Expelling},
	Voter:     {Leaving, Expelling},
	Leaving:   {Voter, Expelling},
	Expelling: {Voter}, // the only voter of its group is nobody's to expel
}

func (s *State) setRole(c *Command) error {
	p, r, err := s.replica(c)
	if err != nil {
		return err
	}
	if c.From != Learner && c.From != r.Role {
		// An order to expel it may be under way: it must not be called a voter by a plan
		// from before, since voters are surely in their group (see survivor).
		return errtext.Reword(ErrStale, "the replica of partition %d on node %s changed state while the request was in progress", c.Partition, c.ID)
	}
	demoted := c.Role == Learner && (r.Generation == p.Demoting && p.Fenced == 0 || r.Generation == p.Fenced && r.Kept)
	if !demoted && !slices.Contains(mayFollow[r.Role], c.Role) {
		return errtext.Reword(ErrRefused, "invalid state change for the replica of partition %d on node %s (from '%s' to '%s')", c.Partition, c.ID, r.Role, c.Role)
	}
	if err := s.checkFence(p, r, c); err != nil {
		return err
	}
	if r.Generation == p.Fenced {
		p.Fenced = 0
	}
	if c.Demote {
		p.Demoting = r.Generation
	} else if r.Generation == p.Demoting {
		p.Demoting = 0
	}
	r.Role, r.Kept = c.Role, r.Kept && c.Role == Learner
	if c.Role == Voter && r.Generation != p.Sole {
		p.Sole = 0
	}
	p.Config = max(p.Config, c.Config)
	return nil
}

// unassign forgets a replica that is not in its group any more, or never was.
func (s *State) unassign(c *Command) error {
	p, r, err := s.replica(c)
	if err != nil {
		return err
	}
	if r.Role != Learner && r.Role != Expelling {
		return errtext.Reword(ErrRefused, "cannot remove the replica of partition %d on node %s, because the replica may still be needed for quorum", c.Partition, c.ID)
	}
	if err := s.checkFence(p, r, c); err != nil {
		return err
	}
	if r.Generation == p.Fenced {
		p.Fenced = 0
	}
	p.Replicas = slices.DeleteFunc(p.Replicas, func(r Replica) bool { return r.Node == c.ID })
	p.Config = max(p.Config, c.Config)
	if s.Feature >= FeatureRelease9 {
		p.NoRoom = "" // a postponed move does not mean that the replacement lacks room
	}
	return nil
}

// rebuild marks a replica as lost, said by its own node: what it promised as a
// voter is gone with its state, so its generation is proven dead.
func (s *State) rebuild(c *Command) error {
	_, r, err := s.replica(c)
	if err != nil {
		return err
	}
	r.Lineage = 0
	return nil
}

// recreate makes a partition again, only if no configuration that its group may have now can
// ever have a majority again: from a copy that is left, or empty.
func (s *State) recreate(c *Command) error {
	if c.Cache {
		return s.foundCache(c)
	}
	p, err := s.change(c)
	if err != nil {
		return err
	}
	if p.Cache || p.Epoch != c.Epoch || len(c.Table) != 1 {
		return errtext.Reword(ErrStale, "partition %d was recreated while the request was in progress", c.Partition)
	}
	if s.SoleLives(p) || s.Survivor(p, c.LogEnds) != nil {
		return errtext.Reword(ErrRefused, "partition %d was not recreated, because it still has a complete replica", c.Partition)
	}
	if !s.QuorumLost(p) && !s.QuorumLostBy(p, c.LogEnds) {
		return errtext.Reword(ErrRefused, "partition %d was not recreated, because most of its replicas may still be running", c.Partition)
	}
	if c.ID != "" { // from the copy that a replica has or has left
		r := p.source(c.ID, c.Generation)
		if r == nil || s.Feature < FeatureRelease2 && !s.Dead(r) || len(c.Table[0]) != 1 || c.Table[0][0] != c.ID {
			return errtext.Reword(ErrStale, "node %s has no usable replica of partition %d", c.ID, c.Partition)
		}
	} else if s.Feature >= FeatureRelease2 && s.CopyMayLive(p, c.LogEnds, c.Discard) {
		return errtext.Reword(ErrRefused, "partition %d was not reset, because a replica may still have its data", c.Partition)
	}
	if err := s.begin(c.Partition, c.Table[0]); err != nil {
		return err
	}
	if c.ID != "" {
		s.Partitions[c.Partition].SeedGeneration = c.Generation
		s.Partitions[c.Partition].Fallbacks = c.Fallbacks
	}
	s.recordLoss(Loss{Partition: c.Partition, Epoch: p.Epoch + 1, From: c.ID, Why: c.Why})
	return nil
}

func (s *State) recordLoss(loss Loss) {
	s.Lost = append(slices.Clone(s.Lost[max(0, len(s.Lost)-MaxPartitions+1):]), loss)
}

// CopyMayLive says whether a replica may have data that is not proven dead: one that has not
// said that it has none. Without its node's answer that stays open, however long it is silent.
// With ignoreSuperseded, a superseded replica counts as empty.
func (s *State) CopyMayLive(p *Partition, witnesses []LogEnd, ignoreSuperseded bool) bool {
	for i := range p.Replicas {
		r := &p.Replicas[i]
		empty := func(w LogEnd) bool {
			return w.Node == r.Node && w.Generation == r.Generation && (w.Index == 0 || ignoreSuperseded && s.Superseded(p, w))
		}
		if !s.Dead(r) && !slices.ContainsFunc(witnesses, empty) {
			return true
		}
	}
	return false
}

// promoteSurvivor decides that a survivor goes on alone. It is committed before the
// Survivor is told, so that the partition is not recreated meanwhile.
func (s *State) promoteSurvivor(c *Command) error {
	p, r, err := s.replica(c)
	if err != nil {
		return err
	}
	if w := s.Survivor(p, c.LogEnds); p.Epoch != c.Epoch || w == nil || w.Generation != r.Generation {
		return errtext.Reword(ErrRefused, "cannot recover partition %d from node %s: another node may have newer data", c.Partition, c.ID)
	}
	p.Sole = r.Generation
	return nil
}

// SoleLives says that a survivor was told to go on alone and is not proven dead.
func (s *State) SoleLives(p *Partition) bool {
	for i := range p.Replicas {
		if r := &p.Replicas[i]; p.Sole != 0 && r.Generation == p.Sole {
			return !s.Dead(r)
		}
	}
	return false
}

// QuorumLost says whether a majority of p's group is proven dead, whichever of
// the replicas that may vote really do.
func (s *State) QuorumLost(p *Partition) bool {
	if p.Epoch == 0 {
		return false
	}
	var voters, dead int // of those that surely vote
	var maybe, maybeDead int
	for i := range p.Replicas {
		r := &p.Replicas[i]
		gone := 0
		if s.Dead(r) {
			gone = 1
		}
		switch r.Role {
		case Voter, Leaving:
			voters++
			dead += gone
		case Promoting, Expelling:
			maybe++
			maybeDead += gone
		}
	}
	for lives := range maybe - maybeDead + 1 { // so many living ones vote
		for deads := range maybeDead + 1 { // and so many dead ones
			if n := voters + lives + deads; n > 0 && dead+deads < n/2+1 {
				return false
			}
		}
	}
	return true
}

// heard returns what all replicas say that may live and may vote, or nil if one
// of them has not spoken.
func (s *State) heard(p *Partition, witnesses []LogEnd) []*LogEnd {
	var all []*LogEnd
	for i := range p.Replicas {
		r := &p.Replicas[i]
		if r.Role == Learner || s.Dead(r) {
			continue
		}
		w := slices.IndexFunc(witnesses, func(w LogEnd) bool { return w.Node == r.Node && w.Generation == r.Generation })
		if w < 0 {
			return nil
		}
		all = append(all, &witnesses[w])
	}
	return all
}

// votes counts those of the witnesses that would elect x, by x's configuration.
func (x *LogEnd) votes(all []*LogEnd) int {
	n := 0
	for _, w := range all {
		if slices.Contains(x.Voters, w.Generation) && w.VotesFor(x) {
			n++
		}
	}
	return n
}

// living counts the witnesses that vote by x's configuration.
func (x *LogEnd) living(all []*LogEnd) int {
	n := 0
	for _, w := range all {
		if slices.Contains(x.Voters, w.Generation) {
			n++
		}
	}
	return n
}

// QuorumLostBy says what QuorumLost does where the table leaves it open: every
// replica that may live and may vote has told what its log ends with and which
// configuration is the newest in it, and none of them can win an election by
// that. A leader can only come from them.
func (s *State) QuorumLostBy(p *Partition, witnesses []LogEnd) bool {
	all := s.heard(p, witnesses)
	for _, x := range all {
		if x.votes(all) >= len(x.Voters)/2+1 {
			return false
		}
	}
	return len(all) > 0
}

// Survivor is the replica that may go on alone: of two voters the other is proven
// dead, so that no election can be won, and all that was ever acknowledged is in
// the log of this one.
func (s *State) Survivor(p *Partition, witnesses []LogEnd) *LogEnd {
	all := s.heard(p, witnesses)
	var best *LogEnd
	for _, x := range all {
		r := p.Find(x.Node)
		if (r.Role == Voter || r.Role == Leaving) && slices.Contains(x.Voters, x.Generation) && (best == nil || best.VotesFor(x)) {
			best = x
		}
	}
	if best == nil || len(best.Voters) != 2 || best.living(all) != 1 || s.changedUnseen(p, best) {
		return nil
	}
	for _, x := range all {
		if !x.VotesFor(best) && !slices.Equal(x.Voters, best.Voters) {
			return nil
		}
	}
	return best
}

// changedUnseen says whether the step that the table had begun may have been
// committed by dead replicas alone, so that x would not know of it, nor of what
// was acknowledged since.
func (s *State) changedUnseen(p *Partition, x *LogEnd) bool {
	for i := range p.Replicas {
		m := &p.Replicas[i]
		in := slices.Contains(x.Voters, m.Generation)
		if x.Resumed && !in && (m.Role == Voter || m.Role == Leaving) {
			return true // m was promoted while x was stopped
		}
		if !(m.Role == Promoting && !in) && !(m.Role == Expelling && in) {
			continue
		}
		voters, dead := 0, 0
		for j := range p.Replicas {
			r := &p.Replicas[j]
			votes := slices.Contains(x.Voters, r.Generation)
			if r == m {
				votes = !in
			}
			if votes {
				voters++
				if s.Dead(r) {
					dead++
				}
			}
		}
		if dead >= voters/2+1 {
			return true
		}
	}
	return false
}

// Resting reports whether all replicas are voters, so that no membership change is in progress.
func (p *Partition) Resting() bool {
	for _, r := range p.Replicas {
		if r.Role != Voter {
			return false
		}
	}
	return true
}
