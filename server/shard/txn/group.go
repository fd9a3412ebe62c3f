package txn

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/scatter"
)

// Transactions that wait in the same home run under the same locks, and share their log entries. If their calls are
// known in advance, they join before the group locks anything, and each partition receives its calls with the lock.
// If this node leads their partitions, calls take no round trips, so they need no plan and join one at a time.

const (
	maxPlannedGroup = 64        // transactions
	maxGroupNeeds   = 256 << 10 // of memory that they may need

	// defaultContention is the number of cross-partition transactions in flight for this node's clients from
	// which they share a home.
	defaultContention = 4
	// contentionLasts is how long, in ms, they keep sharing it. Transactions with different homes delay each
	// other.
	contentionLasts = 1000
	// homeEvery is the distance between shared homes. Each serves the partitions up to the next one.
	homeEvery = 16
)

// These limits bound the time for which a group holds its locks, and the work that an abort wastes.
const (
	maxLocalGroup      = 256     // transactions
	maxLocalGroupBytes = 1 << 20 // of effects and undo records
)

// plan describes the calls that were added to the shares of an attempt.
type plan struct {
	homeWrites replica.KeySet // the keys that the calls may change in the home
	written    writtenPartitions
}

// makePlan adds all calls to the attempt's shares, unless one of them cannot be sent ahead.
func (x *attempt) makePlan() {
	m, t := x.manager, x.Batch
	if t.Queue == nil {
		return
	}
	planned, shares, complete := new(plan), slices.Clone(x.shares), true
	add := func(p int, cmd *command.Command, args [][]byte) {
		if s := shareOf(shares, p); s != nil {
			s.calls = append(s.calls, m.calls.callOf(t.Caller, args))
		} else if complete = complete && p == x.home; !replica.IsPlainRead(cmd) {
			planned.homeWrites.Add(cmd, args)
		}
	}
	for _, args := range t.Queue {
		cmd, err := m.host.Table.Resolve(args)
		if err != nil || cmd.Flags&(command.AllKeys|command.AtOnce) != 0 || cmd.Apart != nil {
			return
		}
		planned.written.note(m.host.Layout().Beside(x.home), cmd, args)
		partitions := m.host.Layout().Beside(x.home).OfKeys(cmd.KeysOf(args, nil))
		if len(partitions) == 1 {
			add(partitions[0], cmd, args)
			continue
		}
		if len(partitions) == 0 || !scatter.Splits(cmd) {
			return
		}
		g, apart := scatter.Split(m.host.Layout().Beside(x.home), cmd, args, false)
		if g == nil {
			return
		}
		for i := range g.Parts {
			add(g.Parts[i].Partition, cmd, apart[i])
		}
	}
	if complete {
		x.plan, x.shares = planned, shares
	}
}

// groupsByPlan reports whether the attempt has a plan, and only its partitions can abort it.
func (x *attempt) groupsByPlan() bool {
	return x.plan != nil && x.home%homeEvery == 0 && !x.single && !x.guarded && !x.HoldsLocks && x.Admitted()
}

// groupsLocally reports whether the attempt is local and may share its fate with others.
func (x *attempt) groupsLocally() bool {
	return x.local && !x.single && !x.Batch.Wide && !x.Batch.Attempt.Retried() && !x.Slow() && x.Admitted()
}

// recruit moves a queued attempt that fits and needs at most room bytes into the group, and reports whether there was one.
func (co *coordinator) recruit(fits func(*attempt) bool, room int64) bool {
	turn := co.run.Take(func(turn *replica.Turn) bool {
		x, ok := turn.Runner.(*attempt)
		return ok && fits(x) && !x.HoldsLocks && x.Batch.Needs <= room
	})
	if turn != nil {
		x := turn.Runner.(*attempt)
		x.co, x.Batch.Remote, co.group = co, co, append(co.group, x)
	}
	return turn != nil
}

// gatherPlanned recruits the attempts that have plans, and merges these into the first member's.
func (co *coordinator) gatherPlanned() {
	first := co.group[0]
	if first.plan == nil {
		return
	}
	for more := first.groupsByPlan(); more && len(co.group) < maxPlannedGroup; {
		more = co.recruit((*attempt).groupsByPlan, maxGroupNeeds-co.needs())
	}
	var shares []share
	var homeWrites replica.KeySet
	for i, x := range co.group {
		same := func(y *attempt) bool {
			return x.Batch.Seq != 0 && y.Batch.Seq == x.Batch.Seq && y.Batch.Origin == x.Batch.Origin
		}
		if co.run.HasReply(&x.Turn) || slices.ContainsFunc(co.group[:i], same) { // it will not run
			continue
		}
		for _, s := range x.shares {
			if merged := shareOf(shares, s.p); merged != nil {
				merged.calls = append(merged.calls, s.calls...)
			} else {
				shares = append(shares, s)
			}
		}
		homeWrites.Merge(x.plan.homeWrites)
		for _, p := range x.plan.written.list {
			co.written.add(p)
		}
	}
	slices.SortFunc(shares, func(a, b share) int { return a.p - b.p })
	first.shares, first.plan.homeWrites = shares, homeWrites
}

// extendLocal recruits the next local attempt, and reports whether there was one.
func (co *coordinator) extendLocal() bool {
	first := co.group[0]
	if !co.ran || co.closed || co.run.Aborted() || co.run.HasLongReplies() || len(co.group) == maxLocalGroup || !first.groupsLocally() || !co.NextStep() {
		return false
	}
	room := int64(maxLocalGroupBytes - co.run.Size())
	for _, h := range co.held {
		room, h.deletes.listed = room-h.memory, nil                                   // a listed key may have expired for the next member
		if first.Batch.Needs == 0 && !co.manager.host.SameReplicas(first.home, h.p) { // it was locked without checking its memory
			room = min(room, 0)
		}
	}
	return co.recruit((*attempt).groupsLocally, min(room, maxGroupNeeds))
}

// NextStep implements engine.Remote. It serves the clients that are blocked in the other partitions, so that the
// next command cannot take their elements. It returns false if the group has failed or has a remote participant.
func (co *coordinator) NextStep() bool {
	return !co.failed() && !slices.ContainsFunc(co.held, func(h *heldPartition) bool {
		return h.local == nil || h.ended || h.local.waiters && !co.within(h, true, (*engine.Tx).ServeWaiters)
	})
}

// within calls f in the run of a local participant, or fails the group and returns false.
func (co *coordinator) within(h *heldPartition, writes bool, f func(*engine.Tx)) bool {
	measured := func(tx *engine.Tx) {
		if f(tx); writes {
			co.setUsage(h, tx.Memory())
		}
	}
	if h.local == nil || !h.local.within(co.now, writes, measured) {
		co.err = host.ErrNotLogged
		return false
	}
	return true
}
