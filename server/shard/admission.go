package shard

import (
	"slices"

	"github.com/cachedserver/cached/server/shard/budget"
)

// waitingWrite is a batch that could not be admitted immediately.
type waitingWrite struct {
	*batch
	write budget.Write
	since int64  // ms
	round uint64 // of reports that must confirm that it cannot fit; 0: not asked
}

// needsAdmission forecasts a batch, and reports whether it takes memory or a part of a quota.
func (pt *partition) needsAdmission(b *batch) bool {
	if b.has(flagMemory) || b.exclusive == nil { // a deletion may need working memory
		pt.forecast(b)
	}
	return !b.has(flagNoMemory) && (b.has(flagMemory) || b.growth > 0 || len(pt.quotaNeeds(b)) > 0)
}

// admit reports whether a batch may be queued now. Otherwise memoryLoop queues it later, either
// admitted or marked as refused. Refusals go through the log, because the batch may be the
// retry of one that was applied, and because its other commands still run.
func (l *Log) admit(pt *partition, b *batch) bool {
	w := pt.writeOf(b)
	if b.admitted = w; len(w.Prefixes) == 0 && pt.spendCredit(w.Bytes) {
		return true
	}
	m := &l.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.ContainsFunc(w.Prefixes, func(p budget.PrefixBytes) bool { return !m.planner.Knows(l.ks.Group(p.Prefix)) }) {
		l.updatePlanner()
	}
	admitted := m.planner.Admit(w) || l.closed.Load() // nothing would end the wait after Close
	if admitted {
		pt.renewCredit()
	} else {
		b.admitted = budget.Write{}
		m.waiting = append(m.waiting, &waitingWrite{batch: b, write: w, since: nowMs()})
	}
	if !admitted || m.planner.Tolerance() <= 0 {
		signal(m.wake)
	}
	return admitted
}

// releaseWaiting returns the batches whose wait is over. It must be called with memory.mu held.
func (l *Log) releaseWaiting() (released []*batch) {
	m := &l.memory
	m.waiting = slices.DeleteFunc(m.waiting, func(w *waitingWrite) bool {
		if !l.settle(w) {
			return false
		}
		m.withdraw(w)
		released = append(released, w.batch)
		return true
	})
	return released
}

// abandonWaiting ends all waits when the log is closed.
func (l *Log) abandonWaiting() {
	l.memory.mu.Lock()
	list := l.memory.waiting
	l.memory.waiting = nil
	l.memory.mu.Unlock()
	for _, w := range list {
		w.done(w.batch, errNotLogged)
	}
}

// settle admits or refuses a waiting write. It returns false if the write must continue to wait.
func (l *Log) settle(w *waitingWrite) bool {
	m, pt := &l.memory, &l.parts[w.p]
	if !pt.leads.Load() {
		return true // push passes it on to the next leader
	}
	if !m.planner.Feasible(w.write) {
		m.withdraw(w)
		if w.round == 0 {
			w.round = m.planner.Ask()
		}
		if !m.planner.Answered(w.round) {
			return false
		}
		w.write = pt.refuseExcess(w.batch)
	}
	switch {
	case m.announced == w && m.planner.AdmitAnnounced(), m.planner.Admit(w.write):
		w.admitted = w.write
		return true
	case !m.planner.Feasible(w.write), nowMs()-w.since > l.o.Timeout.Milliseconds()/2:
		w.flags |= flagNoMemory
		return true
	case m.announced == nil:
		m.announced = w
		m.planner.Announce(w.write, w.since)
	}
	return false
}

// withdraw cancels the announcement of a write, if it has one.
func (m *memory) withdraw(w *waitingWrite) {
	if m.announced == w {
		m.announced = nil
		m.planner.Withdraw()
	}
}

// Full tells whether a write that needs memory would be refused. It is for commands that are judged
// before a leader sees them, or that none sees: those that MULTI queues, scripts, and the server's
// own. Of several partitions only a leader can tell.
func (l *Log) Full() bool { return l.onePartition() && l.AnyFull() }

// AnyFull reports whether any partition would refuse a write that needs memory.
func (l *Log) AnyFull() bool {
	if l.ks.Evicts() || !l.up.Load() {
		return false
	}
	l.memory.mu.Lock()
	defer l.memory.mu.Unlock()
	full := func() bool {
		for p := range l.parts {
			if l.memory.planner.MaxWrite(p, "") <= 0 {
				return true
			}
		}
		return false
	}
	if !full() {
		return false
	}
	l.updatePlanner() // keys may have been deleted since the last update
	return full()
}
