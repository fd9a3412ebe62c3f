package store

// A script may exceed a quota that cannot evict, because a worker has to write a little in order to finish a job.
// The margin is counted from the lowest excess so far, so a backlog above a lowered quota can still be drained.

const (
	marginDivisor = 4 // of the quota
	leastMargin   = 256 << 10
)

// Overdraft describes a rule whose quota cannot evict. The zero value stands for any other rule.
type Overdraft struct {
	Prefix string
	Used   int64 // of the margin; negative while the quota has room
	Margin int64
}

// lowestExcess is local to a node, and applies to one value of the quota.
type lowestExcess struct{ quota, bytes int64 }

// Overdraft returns the state of the rule that limits a key, by the rules of the given partition. settled means that
// the calling script has not changed anything yet, so the present size is not about to be rolled back. It takes no lock.
func (ks *Keyspace) Overdraft(partition, db int, key []byte, settled bool) Overdraft {
	g := ks.groups.now.Load().find(ks.QuotaPrefix(partition, db, key))
	if g == nil || ks.schemeOf(g).kind != "" || ks.quotaOf(g) == 0 {
		return Overdraft{}
	}

	quota := ks.quotaOf(g)
	excess := ks.heldBy(g, ks.StripeOf(db, key)) - quota
	lowest := g.lowestExcess.Load()
	if lowest == nil || lowest.quota != quota || settled && max(excess, 0) < lowest.bytes {
		lowest = &lowestExcess{quota, max(excess, 0)}
		g.lowestExcess.Store(lowest)
	}

	return Overdraft{g.name, excess - lowest.bytes, max(quota/marginDivisor, leastMargin)}
}
