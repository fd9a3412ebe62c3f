package shard

import "github.com/cachedserver/cached/server/shard/budget"

// credit is memory that the planner has admitted in advance, so that most writes take no lock
// of the whole node. It expires with the planner's next update, which counts only real writes.
type credit struct {
	bytes  int64
	update uint64 // memory.updates when it was admitted
}

const (
	maxCredit = 64 << 10
	// creditShare: the credits of all partitions take at most a quarter of the planner's tolerance.
	creditShare = 4
)

func (pt *partition) spendCredit(bytes int64) bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	c := &pt.credit
	if c.bytes < bytes || c.update != pt.log.memory.updates.Load() {
		return false
	}
	c.bytes -= bytes
	return true
}

// renewCredit tops up the partition's credit. It must be called with memory.mu held.
func (pt *partition) renewCredit() {
	m := &pt.log.memory
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if update := m.updates.Load(); pt.credit.update != update {
		pt.credit = credit{update: update}
	}
	more := min(maxCredit, m.planner.Tolerance()/int64(creditShare*len(pt.log.parts))) - pt.credit.bytes
	if more > 0 && m.planner.Admit(budget.Write{Partition: pt.p, Bytes: more}) {
		pt.credit.bytes += more
	}
}
