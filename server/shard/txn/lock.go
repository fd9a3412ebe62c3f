package txn

import (
	"errors"
	"slices"
	"time"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

// lockMember locks the declared partitions of a member, and reports whether it may run.
func (co *coordinator) lockMember(x *attempt) bool {
	first := !co.ran
	if first && !(co.checkHomeTime() && co.lockAboveHome(co.grouped() || x.locksInParallel())) {
		return false
	}
	if co.ran = true; !x.local {
		return true
	}
	for _, s := range x.shares {
		if !co.reach(s.p) {
			return false
		}
	}
	// The member may have arrived after the group took its locks, and must not run in the past.
	co.now = co.manager.replicas[x.home].Clock.Now()
	co.run.AdvanceTime(co.now)
	x.Batch.Now = co.now
	return first || co.checkGuards(x)
}

// checkGuards sets Broken in a later member of a group if a key that it watches outside the home has changed.
// It returns false if the group must abort.
func (co *coordinator) checkGuards(x *attempt) bool {
	for _, s := range x.shares {
		check := func(tx *engine.Tx) {
			if co.manager.replicas[s.p].HasStaleGuards(s.guards) {
				x.Batch.Broken, x.Batch.Lost = true, true
			} else {
				x.Batch.Broken, x.Batch.Lost = tx.CheckGuards(s.guards)
			}
		}
		if len(s.guards) > 0 && !x.Batch.Broken && !co.within(co.heldAs(s.p), false, check) {
			return false
		}
	}
	return true
}

// checkHomeTime fails the attempt and returns false if the home awaits a retime entry.
func (co *coordinator) checkHomeTime() bool {
	if co.manager.replicas[co.id.Home].AwaitsRetime() {
		co.err = host.ErrNotLogged
		return false
	}
	return true
}

// minParallelLocks is the number of partitions from which locking in parallel saves round trips for a single transaction.
// Below it, the prepare that travels with the last lock saves as many.
const minParallelLocks = 3

// locksInParallel reports whether an attempt tries all its locks at once. Guards are checked only by join.
func (x *attempt) locksInParallel() bool {
	return x.plan != nil && !x.local && !x.guarded && len(x.shares) >= minParallelLocks
}

func (co *coordinator) lockAboveHome(parallel bool) bool {
	if parallel && len(co.group[0].shares) > 1 && co.tryAll() {
		return true
	}
	return !co.failed() && co.lockDeclared(func(p int) bool { return p > co.id.Home })
}

// lockDeclared locks declared partitions in ascending order. With a plan, the last one also prepares.
func (co *coordinator) lockDeclared(which func(p int) bool) bool {
	x := co.group[0]
	for i, s := range x.shares {
		var op wire.TxOp
		if !which(s.p) {
			continue
		}
		if x.plan != nil && s.p > x.home && i == len(x.shares)-1 {
			// Without changes, it unlocks immediately. A client could then write there, and still read the home's old values.
			co.run.Hide(x.plan.homeWrites)
			op = wire.TxPrepare
		}
		copies := co.prefetch(&s)
		if !co.join(s, op) {
			return false
		}
		copies.receive(co.heldAs(s.p))
	}
	return true
}

// tryAll locks the declared partitions in parallel. If one is taken, it unlocks the others and returns false.
func (co *coordinator) tryAll() bool {
	for _, s := range co.group[0].shares {
		co.add(s.p).ahead = s.calls
	}
	for i, r := range co.exchange(co.held, func(h *heldPartition) request {
		return request{op: wire.TxJoin | wire.TxParallel, needs: co.needsIn(share{p: h.p, calls: h.ahead}), calls: h.ahead}
	}) {
		if r.status() != wire.TxDone {
			co.restart()
			return false
		}
		co.held[i].results = r.results()
	}
	return true
}

// restart aborts the participants and continues under a new ID, because messages with the old one may be in flight.
func (co *coordinator) restart() {
	co.release(false)
	co.id, co.held = co.manager.Outcomes.begin(co.id.Home), nil
}

// reach locks a partition unless the group already holds it. To avoid deadlock, it waits only briefly
// for a partition below one that is already locked, or while it holds the variables of the function libraries.
func (co *coordinator) reach(p int, first ...wire.TxCall) bool {
	if co.heldAs(p) != nil {
		return true
	}
	s := share{p: p, calls: first}
	if p > slices.Max(co.partitions()) && !co.batch.Attempt.HoldsResource() {
		return co.join(s, 0)
	}
	if !co.join(s, wire.TxTry) && errors.Is(co.err, host.ErrNotLogged) && !co.batch.Cut {
		co.missing = p
	}
	return !co.failed()
}

// reachLocal locks partition p if this node leads it, and reports whether calls can run there in-process.
func (co *coordinator) reachLocal(p int) bool {
	if co.failed() || co.group[0].plan != nil {
		return false
	}
	locked := co.heldAs(p) != nil || co.manager.leaders.Leads(p) && co.reach(p)
	return locked && co.heldAs(p).local != nil
}

// join locks a partition and runs the share's calls there. After a failure, the partition stays in held and gets
// the outcome, because only its response may have been lost.
func (co *coordinator) join(s share, op wire.TxOp) bool {
	began := time.Now()
	defer func() { co.batch.LockWait += int64(time.Since(began)) }()
	r := request{op: wire.TxJoin | op, needs: co.needsIn(s), guards: s.guards, calls: slices.Clip(s.calls)}
	if op == wire.TxPrepare && co.mustStayLocked(s.p) {
		r.calls = append(r.calls, stayLockedCall)
	}
	for ; ; r.needs = 0 {
		h := co.add(s.p)
		h.ended = op == wire.TxPrepare
		answer := co.ask(h, r)
		if answer.status() != wire.TxFull || r.needs == 0 || co.grouped() { // a smaller member of the group may still fit
			h.free, h.ahead, h.results = h.ended && answer.status() == wire.TxDone && !answer.prepared(), s.calls, answer.results()
			return co.check(answer)
		}
		co.held, co.closed = co.held[:len(co.held)-1], true
		if co.refusal = co.batch.OutOfMemory(); co.refusal != nil {
			return false
		}
	}
}

// add creates the participant for a partition.
func (co *coordinator) add(p int) *heldPartition {
	m, h := co.manager, &heldPartition{p: p}
	if m.leaders.Leads(p) {
		h.local = m.newLocal(co.id, p)
		h.participant, h.local.turn.Eager = h.local, co.group[0].Eager
	} else {
		h.participant = m.newRemote(co.id, p)
	}
	co.held = append(co.held, h)
	return h
}

// ReadLocked answers read-only requests, which must be in ascending partition order, at one instant. It locks
// their partitions, and then each leader reads, confirms its lease and unlocks. It reports whether it succeeded.
func (m *Manager) ReadLocked(list []*replica.Request) bool {
	x := m.newAttempt(new(engine.Batch), 0)
	co := &coordinator{manager: m, id: wire.TxID{Number: m.host.NewID()}, group: []*attempt{x}, batch: x.Batch} // it needs no home
	defer func() { _ = co.finish(nil) }()
	calls := map[int][]wire.TxCall{}
	for _, b := range list {
		call := wire.TxCall{Flags: wire.CallNoTouch | wire.CallRepeat, DB: b.DB, Client: b.Client, Node: m.host.Origin()}
		if b.Has(wire.FlagRESP3) {
			call.Flags |= wire.CallRESP3
		}
		for d := (pack.Reader{Rest: b.Body}); d.More(); {
			call.Args = wire.ReadArgs(&d, nil)
			calls[b.Partition] = append(calls[b.Partition], call)
		}
		if !co.join(share{p: b.Partition}, 0) {
			return false
		}
	}
	for i, r := range co.exchange(co.held, func(h *heldPartition) request { return request{op: wire.TxPrepare, calls: calls[h.p]} }) {
		b, results := list[i], r.results()
		b.Answer = b.Answer[:0]
		for range b.Count {
			_, reply := nextResult(&results)
			b.Answer = pack.AppendBytes(b.Answer, reply)
		}
		if co.held[i].free = co.check(r) && !results.Bad; !co.held[i].free {
			return false
		}
	}
	return true
}
