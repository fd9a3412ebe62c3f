package budget

// Reports take time to arrive, so several leaders can believe at once that it is their turn to evict. If each of them
// evicted the whole shortfall, the data would end below the floor. A leader therefore evicts only while the floor would
// hold if every other leader had evicted as much without its knowledge. It then waits until they have acknowledged its
// report, because their answers include their own evictions. Far above the floor, the answers arrive before it has to wait.

// confirmation tracks which evictions of this node the other leaders know. Its sizes are values of Local.Evicted.
type confirmation struct {
	known int64  // they have acknowledged this much
	asked int64  // round announces this much
	round uint64 // 0: no answer is outstanding
}

// unconfirmed returns the bytes that this node has evicted, and that another leader may not know about.
func (pl *Planner) unconfirmed() int64 { return pl.local.Evicted - pl.confirmation.known }

// confirmEvictions notes the answers of the other leaders, and asks again before this node has to wait for them.
func (pl *Planner) confirmEvictions() {
	c := &pl.confirmation
	if c.round != 0 && pl.Answered(c.round) {
		c.known, c.round = c.asked, 0
	}
	for i := 0; i < len(pl.limits) && c.round == 0 && pl.unconfirmed() > 0; i++ {
		l := &pl.limits[i]
		if share, limited := pl.shareAboveFloor(l); limited && share < l.step()+pl.unconfirmed() {
			c.asked, c.round = pl.local.Evicted, pl.Ask()
		}
	}
}

// shareAboveFloor returns the bytes that this node may still evict under a limit without an answer from the other
// leaders. limited is false if the limit needs no eviction, has no floor, or has only one leader.
func (pl *Planner) shareAboveFloor(l *limit) (bytes int64, limited bool) {
	missing := pl.shortfall(l) - l.withheld()
	if missing <= 0 || l.floor == 0 || l.leaders == 1 {
		return 0, false
	}
	spare := missing + max(l.size-l.floor, 0) + l.reserve/4 // the reported floor includes one step; see Ahead
	return (spare - (l.leaders-1)*pl.unconfirmed()) / l.leaders, true
}

// keepAboveFloor returns the permitted size of an eviction, or 0 if it must wait for the other leaders.
func (pl *Planner) keepAboveFloor(l *limit, bytes int64) int64 {
	share, limited := pl.shareAboveFloor(l)
	switch {
	case !limited || bytes <= share:
		return bytes
	case pl.unconfirmed() > 0:
		return 0
	}
	return max(share, 1)
}
