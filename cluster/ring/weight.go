package ring

import "cmp"

const (
	// maxWeight keeps the product of a weight and a replica count within an int64.
	maxWeight = 1 << 46
	// similarShare defines similar weights: they differ by at most 1/similarShare.
	similarShare = 10
	// A surplus leaves a node at least 1/leastWeightShare of its weight.
	leastWeightShare = 1024
)

// weigh normalizes the weights.
func (pl *placement) weigh() {
	smallest := int64(maxWeight)
	for _, n := range pl.nodes {
		if n.Weight > 0 {
			smallest = min(smallest, n.Weight)
		}
	}
	for i := range pl.nodes {
		n := &pl.nodes[i]
		n.Weight = min(max(n.Weight, smallest), maxWeight)
	}
}

// divide sets each node's proportional share of all replicas, rounded down.
func (pl *placement) divide(replicas int) {
	var total int64
	for n := range pl.nodes {
		total += pl.load(n).weight
	}
	for n := range pl.nodes {
		pl.share = append(pl.share, int(int64(replicas)*pl.load(n).weight/total))
	}
}

func (pl *placement) surplus(p int) int64 {
	if p >= len(pl.limits.Surplus) {
		return 0
	}
	return pl.limits.Surplus[p]
}

// load is a node's replica count relative to the weight that the surplus of its partitions leaves. All other keys are
// spread evenly over the partitions, so the highest load limits the cluster's capacity.
type load struct{ replicas, weight int64 }

func (a load) compare(b load) int { return cmp.Compare(a.replicas*b.weight, b.replicas*a.weight) }

func (pl *placement) load(node int) load { return pl.loadWith(node, 0, 0) }

// loadWith returns the load that a node would have with more replicas and their surplus.
func (pl *placement) loadWith(node, replicas int, surplus int64) load {
	if pl.limits.Surplus != nil {
		for _, p := range pl.carried[node] {
			surplus += pl.surplus(p)
		}
	}
	weight := pl.nodes[node].Weight
	return load{int64(len(pl.carried[node]) + replicas), max(weight-surplus, weight/leastWeightShare, 1)}
}

// hasMoreRoom reports whether node a is a better place than node b for one more replica with the given surplus.
func (pl *placement) hasMoreRoom(a, b int, surplus int64) bool {
	return pl.loadWith(a, 1, surplus).compare(pl.loadWith(b, 1, surplus)) < 0
}

// shouldMove reports whether a replica should move between two nodes. The taker must stay below
// the giver's present load, so a move never reduces capacity. Between nodes of similar weight, the
// move must also even out the replica counts, because a small gain does not justify a resync.
func (pl *placement) shouldMove(giver, taker int, surplus int64) bool {
	from, to := pl.load(giver), pl.loadWith(taker, 1, surplus)
	return to.compare(from) < 0 && (to.replicas < from.replicas || to.weight > from.weight+from.weight/similarShare)
}
