package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/ring"
	"github.com/cachedserver/cached/internal/layout"
)

// This file has the rules that apply only to cache partitions. See ../CACHE.md.

// planCache returns the steps for the cache partitions, with their real numbers.
func planCache(s *meta.State, o *Observations) []Step {
	if s.Cache.First == 0 {
		return nil
	}

	pl := plannerFor(s, o, layout.Cache)
	pl.plan()
	for i := range pl.steps {
		step := &pl.steps[i]
		step.Partition += s.Cache.First
		if step.Command.Cache && s.Feature < meta.FeatureRelease13 {
			return []Step{*step} // it closes all partitions
		}
		step.Command.Partition = step.Partition
	}

	if s.MayFoundCache(o.CacheExpired) {
		return append(pl.steps, restartCache(s, o)...)
	}
	return pl.steps
}

// restartCache returns the next step towards the restart of the closed partitions, whose old replicas have all stopped.
func restartCache(s *meta.State, o *Observations) []Step {
	c := meta.Command{Kind: meta.BeginCleanup, Attempt: uint64(s.CacheResets), Expired: o.CacheExpired}
	const why = "no node can serve an earlier epoch of the cache partitions"

	switch {
	case s.CacheIsClean():
		// An empty partition has no reason to wait for a node.
		pl := plannerFor(s, o, layout.Cache)
		for id, h := range pl.seen.Nodes { // order: each by itself
			if !h.Alive {
				h.DeadFor = max(h.DeadFor, o.DeadAfter)
				pl.seen.Nodes[id] = h
			}
		}

		c.Kind, c.Cache, c.Epoch, c.Table = meta.Recreate, true, pl.state.Partitions[0].Epoch, pl.place(ring.Limits{})
		if len(c.Table[0]) == 0 {
			return nil
		}
	case s.Cache.Cleanup.Begun:
		return nil
	}
	return []Step{{Action: Commit, Partition: -1, Command: c, Why: why}}
}

// judgeForCache changes what counts as a failure. The cache needs the cache lease of a node, but not its disk.
func (o *Observations) judgeForCache(s *meta.State) {
	o.Nodes, o.Memory.Disk = maps.Clone(o.Nodes), nil
	o.ResetAfter, o.Expired = o.CacheResetAfter, o.CacheExpired
	o.FenceAfter = o.FenceAfter * 2 / 3 // a late election timeout must still leave the pause below 2 s
	away := false
	for id, h := range o.Nodes { // order: each by itself
		h.Unhealthy, h.LastResort = h.Slow, h.LastResort || h.DiskFailed
		h.LastResort = h.LastResort || s.IsStopped(id) // it waits to hand over its copy, which only a leader can do
		h.DeadFor = min(h.DeadFor, cmp.Or(o.SinceLapse, h.DeadFor))
		if _, expired := o.Expired[id]; expired || h.DiskFailed && s.Carries(id) == 0 {
			h.Alive, h.DeadFor = false, max(h.DeadFor, o.DeadAfter)
		}
		o.Nodes[id] = h
		n := s.Nodes[id]
		away = away || n != nil && n.State == meta.Active && !n.Silent && (!h.Alive || h.Slow)
	}

	// A split cache fills all nodes, so it evicts nothing to replace a node that may return.
	if away && len(s.Partitions) > 1 {
		for id, room := range o.Memory.Room { // order: each by itself
			room.KeepsKeys = room.Capacity > 0
			o.Memory.Room[id] = room
		}
	}
}

// lacksVoter reports whether a replica that an election or a takeover may need has stopped.
func (pl *planner) lacksVoter(part *meta.Partition) bool {
	return slices.ContainsFunc(part.VotersExcept(part.Fenced), func(r meta.Replica) bool {
		_, expired := pl.seen.Expired[r.Node]
		return expired || pl.state.Dead(&r)
	})
}

// closeCache returns the step that empties a partition. It returns false if no node could run a new one.
func (pl *planner) closeCache(p int, cause string) (Step, bool) {
	c := meta.Command{Kind: meta.Reset, Cache: true, Epoch: pl.state.Partitions[p].Epoch}
	if pl.state.Feature >= meta.FeatureRelease13 && !pl.seen.Now.IsZero() {
		c.At = pl.seen.Now.UnixMilli()
	}

	return Step{Action: Commit, Command: c, Why: fmt.Sprintf("cache partition %d %s", pl.seen.first+p, cause)}, len(pl.desired[p]) > 0
}

// smallNodes returns the nodes that would limit an unsplit cache, because enough others have clearly more memory. Spare
// nodes beside an unsplit durable partition set no standard, because they cannot become the Sentinel master.
func smallNodes(s *meta.State) map[NodeID]bool {
	cache, durable := s.CachePartitions(), s.DurablePartitions()
	if len(cache) != 1 {
		return nil
	}
	var sizes []int64
	for id, n := range s.Nodes { // order: sorted below
		if n.State == meta.Active && (len(durable) > 1 || len(durable[0].Replicas) < 3 || durable[0].Find(id) != nil) {
			sizes = append(sizes, n.Memory)
		}
	}
	slices.Sort(sizes)

	small, needed := map[NodeID]bool{}, len(sizes)-s.ReplicasOf(cache[0])
	for id, n := range s.Nodes { // order: fills a map
		small[id] = needed >= 0 && n.Memory > 0 && float64(n.Memory) < clearly*float64(sizes[needed])
	}
	return small
}

// cacheNodes returns the members among which the ring places the cache. A split cache follows the memory that the
// durable data leaves. An unsplit cache avoids small nodes, and moves only to the Sentinel master, which
// this function adds to current.
func (pl *planner) cacheNodes(members []ring.Node, current [][]NodeID) (nodes []ring.Node) {
	if len(current) > 1 {
		for i, n := range members {
			if sole := pl.seen.sole; sole != nil && sole.Find(n.ID) != nil && n.Weight > 0 {
				members[i].Weight = max(n.Weight-pl.state.DurableBytes, 1)
			}
		}
		return members
	}
	for _, n := range members {
		if !pl.seen.small[n.ID] {
			nodes = append(nodes, ring.Node{ID: n.ID, Zone: n.Zone})
		}
	}
	if len(nodes) == 0 {
		return members
	}

	master := pl.state.Designated.Node
	unused := func(id NodeID) bool { return !slices.ContainsFunc(nodes, func(n ring.Node) bool { return n.ID == id }) }
	if !unused(master) {
		others := slices.DeleteFunc(current[0], func(id NodeID) bool { return id == master || unused(id) })
		slices.SortStableFunc(others, func(a, b NodeID) int { return oneIf(pl.mayLead(b)) - oneIf(pl.mayLead(a)) })
		current[0] = append(others[:min(len(others), pl.state.Replicas-1)], master) // the zones move the first one
	}
	return nodes
}

// masterOf returns the Sentinel master if it stores cache partition p, or "".
func masterOf(s *meta.State, p int) NodeID {
	if part := s.Partition(p); part.Cache && part.Find(s.Designated.Node) != nil {
		return s.Designated.Node
	}
	return ""
}

// CacheHolders returns the nodes that have a live voter of the unsplit cache. They are the best Sentinel masters,
// because the cache need not move for them.
func CacheHolders(s *meta.State) (nodes []NodeID) {
	if cache := s.CachePartitions(); len(cache) == 1 {
		for _, r := range cache[0].Replicas {
			if r.Role == meta.Voter && !s.Dead(&r) && !s.IsStopped(r.Node) {
				nodes = append(nodes, r.Node)
			}
		}
	}
	return nodes
}
