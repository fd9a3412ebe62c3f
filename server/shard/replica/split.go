package replica

import (
	"errors"
	"time"

	"github.com/cachedserver/cached/server/shard/fsm"
)

var errUnsplittable = errors.New("this node's replica may be inconsistent")

// ReleaseBlocked makes the senders of all blocked calls retry them.
func (r *Replica) ReleaseBlocked() { r.blocked.redirectAll() }

// ChangeLayout calls change, which changes the keyspace's layout, and then gives all replicas of one kind the state of the first.
// None of their Raft groups may be open, and no request may be in progress. After an error, the layout has changed too, but the
// replicas must be dropped.
func ChangeLayout(all []*Replica, change func()) (err error) {
	parent := all[0]
	for !parent.queue.idle() { // an eviction may still be ending
		time.Sleep(time.Millisecond)
	}
	machines := make([]*fsm.Machine, len(all))
	for p, r := range all {
		r.applyMu.Lock()
		machines[p] = r.machine
	}
	if s := parent.speculated.Load(); s != nil {
		err = parent.rollBackTo(s)
		parent.openGate(speculating)
	}
	if parent.state.get().role == diverged {
		err = errUnsplittable
	}
	for _, r := range all {
		r.inherit(parent)
	}
	fsm.Split(machines, change)
	for _, r := range all {
		r.applyMu.Unlock()
	}
	return err
}

func (q *writeQueue) idle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.working && len(q.inflight) == 0
}

// inherit takes the parent's log position and time. r may be the parent.
func (r *Replica) inherit(parent *Replica) {
	r.generation.Add(2)
	r.settledAtSplit.Store(parent.machine.Settled())
	r.lastIndex.Store(parent.lastIndex.Load())
	if r != parent {
		r.Duty.inherit(&parent.Duty)
		r.Clock.inherit(parent.Clock)
	}
}

func (clk *Clock) inherit(parent *Clock) {
	parent.timeMu.Lock()
	defer parent.timeMu.Unlock()
	clk.timeMu.Lock()
	defer clk.timeMu.Unlock()
	clk.latestRunTime.Store(parent.latestRunTime.Load())
	clk.held.Store(parent.held.Load())
	clk.inStep.Store(parent.inStep.Load())
	clk.setback = parent.setback
}

func (d *ExpiryDuty) inherit(parent *ExpiryDuty) {
	parent.mu.Lock()
	from, to := parent.from, parent.to
	parent.mu.Unlock()
	d.set(from, to)
}
