package shard

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
)

// The gate of a partition is odd while its keyspace holds what nobody may see yet: whoever reads
// looks at it before and after. It is shut for one or more reasons.
//
// While runs are in flight and none is executing, the keys that they have not changed hold committed values.
// Reads of these pass the shut gate. A read of a changed key runs too, but its reply is held until that change
// commits. A run or a rollback adds two to it, so such a read notices them.
type gateReason uint8

const (
	ranAhead  gateReason = 1 << iota // the keyspace holds what was run and is not committed
	undecided                        // this node leads, and a transaction over several partitions is prepared
	unapplied                        // such a transaction was rolled back for a snapshot, but its entry is in flight
)

// shutGate keeps readers out. It must be called with mu held.
func (pt *partition) shutGate(why gateReason) {
	was := pt.state.get().hidden
	if was == 0 {
		pt.gate.Add(1)
	} else if was == undecided { // reads may be passing: see readonly_prepared.go
		pt.gate.Add(2)
	}
	pt.state.setHidden(was | why)
}

// openGate takes reasons away, and lets those read who wait if none is left.
func (pt *partition) openGate(why gateReason) {
	pt.mu.Lock()
	was := pt.state.get().hidden
	pt.state.setHidden(was &^ why)
	var readers []*batch
	if was != 0 && was&^why == 0 {
		pt.gate.Add(1)
		readers, pt.waitingReads = pt.waitingReads, nil
	}
	pt.mu.Unlock()
	for _, b := range readers {
		pt.read(b)
	}
}

// idleSpeculation returns the speculation that alone keeps the gate shut, if it only waits for its entries; else nil.
// It must be called with mu held.
func (pt *partition) idleSpeculation() *speculation {
	s := pt.speculated.Load()
	if s == nil || pt.state.get().hidden != ranAhead || s.alone || s.running || s.failed || s.ended {
		return nil
	}
	return s
}

// lastChange reports whether the keyspace can be read now. If so, it also returns the last uncommitted entry that
// changes one of the keys, or nil. It must be called with mu held.
func (pt *partition) lastChange(keys keySet) (pr *proposal, readable bool) {
	if pt.state.get().hidden == 0 || pt.preparedWith(viewOutcome) != nil {
		return nil, true
	}
	s := pt.idleSpeculation()
	if s == nil {
		return nil, false
	}
	if n := min(int(s.uncommitted.latest(keys))-len(s.committed), len(s.runs)); n > 0 {
		pr = s.runs[n-1]
	}
	return pr, true
}

// admitKeys reports whether keys hold committed values. What is read counts if the gate is the same afterwards.
// passTx is for WATCH, which needs no confirmUndecided because a transaction that commits breaks the guard.
func (pt *partition) admitKeys(keys keySet, passTx bool) (gate uint64, ok bool) {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	pr, ok := pt.lastChange(keys)
	return pt.gate.Load(), ok && pr == nil || passTx && (pt.passesTransaction(keys) || pt.preparedWith(viewBefore) != nil)
}

// admitCall is admitKeys for the keys of a call.
func (pt *partition) admitCall(cmd *command.Command, args [][]byte) (gate uint64, ok bool) {
	var keys keySet
	keys.add(cmd, args)
	return pt.admitKeys(keys, false)
}

// admitBatch reports whether a batch may read now, and sets b.after and b.before.
func (pt *partition) admitBatch(b *batch) (gate uint64, ok bool) {
	if gate, b.after, b.before = pt.gate.Load(), nil, nil; gate&1 == 0 {
		return gate, true
	}
	b.readKeys(pt.log.host.Table)
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return pt.gate.Load(), pt.mayRead(b)
}

// mayRead is admitBatch with mu held. A batch without commands comes from behindRuns, and needs committed keys.
func (pt *partition) mayRead(b *batch) (ok bool) {
	b.after, ok = pt.lastChange(b.keys)
	if b.before = pt.preparedWith(viewBefore); b.before != nil {
		return b.Count > 0 || !b.awaitsTx
	}
	return ok && (b.after == nil || b.Count > 0) || !b.awaitsTx && pt.passesTransaction(b.keys)
}

// holdReply answers a read when the entry whose changes it has seen commits. If that entry fails, the read is retried.
func (pt *partition) holdReply(b *batch) {
	pt.mu.Lock()
	pr := b.after
	inFlight, committed := slices.Contains(pt.inflight, pr), pr.applying
	if b.after = nil; inFlight {
		pr.unchanged = append(pr.unchanged, b)
	}
	pt.mu.Unlock()
	switch {
	case inFlight:
	case committed:
		b.done(b, nil)
	default:
		b.done(b, host.ErrNotLogged)
	}
}

// admitWaiting runs the waiting reads that the gate now admits.
func (pt *partition) admitWaiting() {
	var readers []*batch
	pt.mu.Lock()
	pt.waitingReads = slices.DeleteFunc(pt.waitingReads, func(b *batch) bool {
		if !pt.mayRead(b) {
			return false
		}
		readers = append(readers, b)
		return true
	})
	pt.mu.Unlock()
	for _, b := range readers {
		pt.read(b)
	}
}

// spares reports whether s is held by a cross-partition transaction, and the keys were committed when it last
// paused. s may be nil. It must be called with the partition's mu held.
func (s *speculation) spares(keys keySet) bool {
	return s != nil && s.alone && !s.failed && !s.ended && !keys.all && s.uncommitted.latest(keys) <= uint64(len(s.committed))
}

// heldByTransaction reports whether a cross-partition transaction holds the partition.
func (pt *partition) heldByTransaction() bool {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	s := pt.speculated.Load()
	return s != nil && s.alone
}

// passesTransaction reports whether keys may be read now although a cross-partition transaction
// holds the partition. It must be called with mu held.
func (pt *partition) passesTransaction(keys keySet) bool {
	s := pt.speculated.Load()
	return s.spares(keys) && !s.running && (!s.readOnly || pt.state.get().hidden&undecided == 0)
}

// hideUnapplied follows a rollback. If the entry of a cross-partition transaction is in flight, it may still commit,
// and other partitions may have unlocked already. Readers must therefore wait for it instead of seeing the old values.
func (pt *partition) hideUnapplied() {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	for _, pr := range pt.inflight {
		if pr.alone {
			pr.hides = true
			pt.shutGate(unapplied)
		}
	}
}

// revealAfter ends hideUnapplied. The proposal must no longer be in flight.
func (pt *partition) revealAfter(pr *proposal) {
	if pr.hides {
		pt.openGate(unapplied)
	}
}
