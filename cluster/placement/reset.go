package placement

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// reset restarts a leaderless partition empty if the policy allows it.
func (pl *planner) reset(p int, part *meta.Partition, g *Group) (Step, bool) {
	seen := pl.seen

	// A lapse only extends this long wait, or a busy controller would never finish it. Nodes need time to reconnect afterwards.
	waited := g.Leaderless-g.Lapsed >= seen.ResetAfter && pl.evidence(g.Leaderless) >= seen.ResetAfter/6
	if part.Cache && waited && pl.lacksVoter(part) {
		return pl.closeCache(p, "has waited too long for its replicas")
	}
	if part.Cache || seen.ResetAfter == 0 || g.Leaderless < seen.ResetAfter || !pl.state.MayReset(part, seen.Expired) {
		return Step{}, false
	}
	nodes := slices.DeleteFunc(slices.Clone(pl.desired[p]), func(id NodeID) bool { return !seen.Nodes[id].Alive || seen.Expired[id] != 0 })
	const why = "the partition had no majority for longer than the dead-after timeout, and partition-loss-policy is set to reset"
	c := meta.Command{Kind: meta.Reset, Partition: p, Epoch: part.Epoch, Table: [][]NodeID{nodes}, Expired: seen.Expired, Why: why}
	return Step{Action: Commit, Command: c, Why: why}, len(nodes) > 0
}
