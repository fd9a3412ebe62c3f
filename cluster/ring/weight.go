package ring

import "cmp"

const (
	// maxWeight keeps the product of a weight and a replica count within an int64.
	maxWeight = 1 << 46
	// similarShare defines similar weights: they differ by at most 1/similarShare.
	similarShare = 10
)

// weigh normalizes the weights, and sets each node's proportional share of all replicas, rounded down.
func (pl *placement) weigh(replicas int) {
	smallest, total := int64(maxWeight), int64(0)
	for _, n := range pl.nodes {
		if n.Weight > 0 {
			smallest = min(smallest, n.Weight)
		}
	}
	for i := range pl.nodes {
		n := &pl.nodes[i]
		n.Weight = min(max(n.Weight, smallest), maxWeight)
		total += n.Weight
	}
	for _, n := range pl.nodes {
		pl.share = append(pl.share, int(int64(replicas)*n.Weight/total))
	}
}

// load is a node's replica count relative to its weight. The highest load limits the cluster's capacity.
type load struct{ replicas, weight int64 }

func (a load) compare(b load) int { return cmp.Compare(a.replicas*b.weight, b.replicas*a.weight) }

func (pl *placement) load(node int) load {
	return load{int64(len(pl.carried[node])), pl.nodes[node].Weight}
}

// nextLoad returns the load that a node would have with one more replica.
func (pl *placement) nextLoad(node int) load {
	l := pl.load(node)
	l.replicas++
	return l
}

// hasMoreRoom reports whether node a is a better place for one more replica than node b.
func (pl *placement) hasMoreRoom(a, b int) bool { return pl.nextLoad(a).compare(pl.nextLoad(b)) < 0 }

// shouldMove reports whether a replica should move between two nodes. The taker must stay below
// the giver's present load, so a move never reduces capacity. Between nodes of similar weight, the
// move must also even out the replica counts, because a small gain does not justify a resync.
func (pl *placement) shouldMove(giver, taker int) bool {
	from, to := pl.load(giver), pl.nextLoad(taker)
	return to.compare(from) < 0 && (to.replicas < from.replicas || to.weight > from.weight+from.weight/similarShare)
}
