package meta

import (
	"cmp"
	"slices"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
)

// This file chooses the copy from which a partition recovers after it has lost its majority for good.
// A copy is a live replica, or the log that a dead replica has left on its node's disk.

// copyPatience is how long a recovery waits for unreachable nodes that may have a more complete copy.
const copyPatience = 30 * time.Second

// FormerReplicas returns the replicas of p whose logs may be on the disk of a member: the dead
// replicas and the fallbacks.
func (s *State) FormerReplicas(p *Partition) []Replica {
	dead := slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return !s.Dead(&r) })
	return slices.DeleteFunc(append(dead, p.Fallbacks...), func(r Replica) bool { return !s.mayReturn(r.Node) })
}

// mayReturn reports whether a node is a member that no operator has declared dead.
func (s *State) mayReturn(id NodeID) bool {
	return s.Nodes[id] != nil && s.Nodes[id].State != Removed
}

// fallback returns the position of a generation in p.Fallbacks, or -1.
func (p *Partition) fallback(generation uint64) int {
	return slices.IndexFunc(p.Fallbacks, func(r Replica) bool { return r.Generation == generation })
}

// source returns the replica or fallback with the given node and generation, or nil.
func (p *Partition) source(id NodeID, generation uint64) *Replica {
	if r := p.Find(id); r != nil && r.Generation == generation {
		return r
	}
	if i := p.fallback(generation); i >= 0 && p.Fallbacks[i].Node == id {
		return &p.Fallbacks[i]
	}
	return nil
}

func (s *State) finishRecovery(c *Command) error {
	p, err := s.change(c)
	if err != nil {
		return err
	}
	if p.Epoch != c.Epoch {
		return errtext.Reword(ErrStale, "partition %d was recreated while the request was in progress", c.Partition)
	}
	p.Fallbacks = nil
	return nil
}

// recovered drops the fallbacks once the partition no longer depends on a single node.
func (v *view) recovered() (Step, bool) {
	if len(v.part.Fallbacks) == 0 || v.healthyOthers(&Replica{}) < min(2, len(v.desired[v.p])) {
		return Step{}, false
	}
	return Step{Action: Commit, Why: "the recovered data is on the partition's new replicas",
		Command: Command{Kind: FinishRecovery, Partition: v.p, Epoch: v.part.Epoch}}, true
}

// recreate returns the step that gives a partition without a majority a new epoch. It returns false
// while a node may still report a better copy, or the only one.
func (pl *planner) recreate(p int, part *Partition, g *Group) (Step, bool) {
	c := Command{Kind: Recreate, Partition: p, Epoch: part.Epoch, LogEnds: g.LogEnds}
	copies := pl.copies(p, part, g)
	i := slices.IndexFunc(copies, func(w LogEnd) bool { return !pl.down(w.Node) })
	switch {
	case i >= 0 && !pl.awaitsBetterCopy(part, g, copies[i], i > 0):
		best := copies[i]
		c.Table, c.ID, c.Generation = [][]NodeID{{best.Node}}, best.Node, best.Generation
		c.Fallbacks = pl.fallbacks(part, copies[i:])
		c.Why = "a majority of the partition's replicas was permanently lost, so the most complete surviving replica was used"
	case len(copies) == 0 && !pl.copyMayExist(p, part, g):
		c.Table = [][]NodeID{pl.desired[p]}
		c.Why = "all replicas were lost, because their nodes were removed or were restarted without data"
	default:
		return Step{}, false
	}
	return Step{Action: Commit, Why: c.Why, Command: c}, true
}

// down reports whether a node is known to be unable to run a replica.
func (pl *planner) down(id NodeID) bool {
	h, known := pl.seen.Nodes[id]
	return known && !h.Alive || pl.seen.Expired[id] != 0
}

// copies returns the readable copies that nodes have reported, the most complete first. Those of the
// current epoch precede the fallbacks, and a live replica precedes an equally complete log.
func (pl *planner) copies(p int, part *Partition, g *Group) []LogEnd {
	current, older := pl.survivors(part, g), []LogEnd(nil)
	for _, r := range pl.state.FormerReplicas(part) {
		switch w := pl.recoverableLog(p, r); {
		case w == nil || w.Index == 0:
		case part.fallback(r.Generation) >= 0:
			older = append(older, *w)
		default:
			current = append(current, *w)
		}
	}
	slices.SortStableFunc(current, func(a, b LogEnd) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index))
	})
	return append(current, older...)
}

// survivors are the living replicas that have data. Before FeatureRelease2 a partition
// cannot go on from them: it waits until all nodes know how.
func (pl *planner) survivors(part *Partition, g *Group) (list []LogEnd) {
	for _, w := range g.LogEnds {
		r := part.Find(w.Node)
		if r != nil && r.Generation == w.Generation && !pl.state.Dead(r) && w.Index > 0 && pl.state.Feature >= FeatureRelease2 && !pl.state.superseded(part, w) {
			list = append(list, w)
		}
	}
	return list
}

// recoverableLog returns the log that r's node has reported for r, or nil.
func (pl *planner) recoverableLog(p int, r Replica) *LogEnd {
	logs := pl.seen.RecoverableLogs[p]
	if i := slices.IndexFunc(logs, func(w LogEnd) bool { return w.Node == r.Node && w.Generation == r.Generation }); i >= 0 {
		return &logs[i]
	}
	return nil
}

// copyMayExist reports whether a partition without a known copy must not restart empty. A node may
// have a live replica, may not have reported its logs yet, or may have a log that can be repaired.
func (pl *planner) copyMayExist(p int, part *Partition, g *Group) bool {
	return pl.state.copyMayLive(part, g.LogEnds, false) || slices.ContainsFunc(pl.state.FormerReplicas(part), func(r Replica) bool {
		return !pl.seen.Told[r.Node] || pl.recoverableLog(p, r) != nil
	})
}

// reportDue reports whether a running node is about to report the log that it may have of a partition.
func (pl *planner) reportDue(part *Partition) bool {
	return slices.ContainsFunc(pl.state.FormerReplicas(part), func(r Replica) bool {
		return r.Role != Learner && pl.seen.Nodes[r.Node].Alive && !pl.down(r.Node) && !pl.seen.Told[r.Node]
	})
}

// awaitsBetterCopy reports whether a recovery from best should wait. betterIsDown is set if a more
// complete copy is known, but its node is down.
func (pl *planner) awaitsBetterCopy(part *Partition, g *Group, best LogEnd, betterIsDown bool) bool {
	older := part.fallback(best.Generation)
	if pl.reportDue(part) || older >= 0 && pl.state.copyMayLive(part, g.LogEnds, false) {
		return true
	}
	if g.Leaderless > copyPatience || pl.seen.ResetAfter > 0 && g.Leaderless >= pl.seen.ResetAfter {
		return false
	}
	return betterIsDown || slices.ContainsFunc(slices.Concat(part.Replicas, part.Fallbacks[:max(older, 0)]), func(r Replica) bool {
		spoke := slices.ContainsFunc(g.LogEnds, func(w LogEnd) bool { return w.Generation == r.Generation })
		return pl.state.mayReturn(r.Node) && r.Role != Learner && (!pl.seen.Told[r.Node] || !pl.state.Dead(&r) && !spoke)
	})
}

// fallbacks returns the next epoch's Partition.Fallbacks for a recovery from copies[0]. It omits the other
// live replicas, which are deleted when the epoch ends.
func (pl *planner) fallbacks(part *Partition, copies []LogEnd) (list []Replica) {
	if pl.state.Feature < FeatureRelease7 {
		return nil
	}
	if i := part.fallback(copies[0].Generation); i >= 0 {
		return part.Fallbacks[i:]
	}
	for i, w := range copies {
		if r := part.Find(w.Node); r != nil && r.Generation == w.Generation && (i == 0 || pl.state.Dead(r)) {
			list = append(list, *r)
		}
	}
	return append(list, part.Fallbacks...)
}
