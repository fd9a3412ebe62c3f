package ring

import (
	"cmp"
	"slices"
)

// level moves copies from the most to the least loaded nodes while shouldMove
// allows it. A move makes no zone more crowded. The loop ends, because each move
// lowers the higher load of the two nodes.
func (pl *placement) level() {
	for pl.levelOnce() {
	}
}

// levelOnce relieves nodes until none can take any more, and reports whether a
// copy moved. A node that nobody could give to is out until the next turn: a
// later move may have changed the zones of a copy that it can have.
func (pl *placement) levelOnce() (moved bool) {
	stuck := make([]bool, len(pl.nodes))
	for {
		taker := pl.lightest(stuck)
		if taker < 0 {
			return moved
		}
		if pl.relieve(taker) {
			moved = true
		} else {
			stuck[taker] = true
		}
	}
}

// lightest is the least loaded node that is not stuck, or -1.
func (pl *placement) lightest(stuck []bool) int {
	best := -1
	for n := range pl.nodes {
		if !stuck[n] && (best < 0 || pl.hasMoreRoom(n, best, 0)) {
			best = n
		}
	}
	return best
}

// relieve gives taker one copy of the most loaded node that can give one.
func (pl *placement) relieve(taker int) bool {
	var givers []int
	for n := range pl.nodes {
		if pl.shouldMove(n, taker, 0) {
			givers = append(givers, n)
		}
	}
	slices.SortStableFunc(givers, func(a, b int) int {
		return pl.load(b).compare(pl.load(a))
	})
	for _, giver := range givers {
		if p := pl.gift(giver, taker); p >= 0 {
			pl.move(p, giver, taker)
			return true
		}
	}
	return false
}

// gift picks which of giver's partitions taker gets, by the hash of the pair,
// or -1 if none may go there. It prefers the smallest surplus, which is the least data to copy.
func (pl *placement) gift(giver, taker int) int {
	best, bestHash := -1, uint64(0)
	for _, p := range pl.carried[giver] {
		if slices.Contains(pl.table[p], taker) || !pl.mayMove(p, giver, taker) || !pl.fits(p, taker) {
			continue
		}
		if pl.surplus(p) > 0 && !pl.shouldMove(giver, taker, pl.surplus(p)) {
			continue
		}
		h := hash(pl.nodes[taker].ID, uint64(p)<<1|1)
		if best < 0 || cmp.Or(cmp.Compare(pl.surplus(best), pl.surplus(p)), cmp.Compare(h, bestHash)) > 0 {
			best, bestHash = p, h
		}
	}
	return best
}

func (pl *placement) mayMove(p, from, to int) bool {
	if pl.zone[from] == pl.zone[to] {
		return true
	}
	return pl.inZone(p, pl.zone[to])+1 <= pl.inZone(p, pl.zone[from])
}

func (pl *placement) names() [][]NodeID {
	table := make([][]NodeID, len(pl.table))
	for p, nodes := range pl.table {
		for _, n := range nodes {
			table[p] = append(table[p], pl.nodes[n].ID)
		}
	}
	return table
}
