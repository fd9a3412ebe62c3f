package store

// A script may exceed a quota that cannot evict, because a worker has to write a little in order to finish a job.
// The margin is counted from the lowest excess so far, so a backlog above a lowered quota can still be drained.

const (
	marginDivisor = 8 // of the quota
	leastMargin   = 256 << 10

	// smallWrite is the largest write that gets twice the margin. Locks and bookkeeping therefore still succeed
	// after large results have been refused.
	smallWrite = 1 << 10
)

// lowestExcess is local to a node, and applies to one value of the quota.
type lowestExcess struct{ quota, bytes int64 }

// Overdraws reports whether a write of a script would exceed the margin of its key's quota. settled means that the
// script has not changed anything yet, so the present size is not about to be rolled back. It takes no lock.
func (ks *Keyspace) Overdraws(name string, db int, key []byte, bytes int64, settled bool) bool {
	g := ks.groups.now.Load().find(name)
	if g == nil || ks.schemeOf(g).kind != "" || ks.quotaOf(g) == 0 {
		return false
	}

	quota := ks.quotaOf(g)
	excess := ks.heldBy(g, ks.StripeOf(db, key)) - quota
	lowest := g.lowestExcess.Load()
	if lowest == nil || lowest.quota != quota || settled && max(excess, 0) < lowest.bytes {
		lowest = &lowestExcess{quota, max(excess, 0)}
		g.lowestExcess.Store(lowest)
	}

	margin := max(quota/marginDivisor, leastMargin)
	if bytes <= smallWrite {
		margin *= 2
	}
	return excess+bytes > lowest.bytes+margin
}
