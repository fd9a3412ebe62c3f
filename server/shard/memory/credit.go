package memory

import "github.com/cachedserver/cached/server/shard/budget"

// credit is memory that the planner has admitted in advance, so that most writes take no lock
// of the whole node. It expires with the planner's next update, which counts only real writes.
type credit struct {
	bytes  int64
	update uint64 // Controller.updates when it was admitted
}

const (
	maxCredit = 64 << 10
	// creditShare: the credits of all partitions take at most a quarter of the planner's tolerance.
	creditShare = 4
)

// spendCredit takes bytes from the credit, and reports whether it had enough.
func (a *Account) spendCredit(bytes int64) bool {
	a.creditMu.Lock()
	defer a.creditMu.Unlock()
	if a.credit.bytes < bytes || a.credit.update != a.c.updates.Load() {
		return false
	}
	a.credit.bytes -= bytes
	return true
}

// renewCredit tops up the credit. It must be called with Controller.mu held.
func (a *Account) renewCredit() {
	c := a.c
	a.creditMu.Lock()
	defer a.creditMu.Unlock()
	if update := c.updates.Load(); a.credit.update != update {
		a.credit = credit{update: update}
	}
	more := min(maxCredit, c.planner.Tolerance()/int64(creditShare*c.ks.Layout().Total())) - a.credit.bytes
	if more > 0 && c.planner.Admit(budget.Write{Partition: a.p, Bytes: more}) {
		a.credit.bytes += more
	}
}
