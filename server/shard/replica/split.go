package replica

import (
	"errors"
	"time"

	"github.com/cachedserver/cached/server/shard/marks"
)

var errUnsplittable = errors.New("this node's replica may be inconsistent")

// ReleaseBlocked makes the senders of all blocked calls retry them.
func (r *Replica) ReleaseBlocked() { r.blocked.redirectAll() }

// ChangeLayout calls change, which changes the keyspace's layout, and then gives all replicas of one kind the state of the first.
// None of their Raft groups may be open, and no request may be in progress. After an error, the layout has changed too, but the
// replicas must be dropped.
func ChangeLayout(all []*Replica, change func()) (err error) {
	parent := all[0]
	for !parent.idle() { // an eviction may still be ending
		time.Sleep(time.Millisecond)
	}
	states := make([]*marks.State, len(all))
	for p, r := range all {
		r.applyMu.Lock()
		states[p] = r.Marks
	}
	if s := parent.speculated.Load(); s != nil {
		err = parent.rollBackTo(s)
		parent.openGate(speculating)
	}
	if parent.state.get().role == diverged {
		err = errUnsplittable
	}
	marks.Split(states)
	for _, r := range all {
		r.inherit(parent)
	}
	change()
	parent.host.Engine.SplitGuards(parent.host.Layout().KindOf(parent.p))
	for _, r := range all {
		r.exec.db.RestrictTo(r.p)
		r.applyMu.Unlock()
	}
	return err
}

func (r *Replica) idle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.working && len(r.inflight) == 0
}

// inherit takes the parent's log position and time. The reply cache starts empty, because no request can be retried
// across a split. r may be the parent.
func (r *Replica) inherit(parent *Replica) {
	r.generation.Add(2)
	r.exec.replies.clear()
	r.compared = 0
	r.exec.lastEntryVersion.Store(parent.exec.lastEntryVersion.Load())
	r.settled.Store(parent.settled.Load())
	r.settledAtSplit.Store(parent.settled.Load())
	r.lastIndex.Store(parent.lastIndex.Load())

	parent.duty.mu.Lock()
	from, to := parent.duty.from, parent.duty.to
	parent.duty.mu.Unlock()
	r.duty.mu.Lock()
	r.duty.from, r.duty.to = from, to
	r.duty.mu.Unlock()

	if r != parent {
		r.Clock.inherit(parent.Clock)
	}
}

func (clk *Clock) inherit(parent *Clock) {
	parent.timeMu.Lock()
	defer parent.timeMu.Unlock()
	clk.timeMu.Lock()
	defer clk.timeMu.Unlock()
	clk.latestEntryTime.Store(parent.latestEntryTime.Load())
	clk.latestRunTime.Store(parent.latestRunTime.Load())
	clk.held.Store(parent.held.Load())
	clk.inStep.Store(parent.inStep.Load())
	clk.setback = parent.setback
}
