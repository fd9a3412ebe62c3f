package replica

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
)

// gateReason is a set of reasons why the gate is shut. The gate is a counter that is odd while the keyspace has
// changes that clients must not see yet. Readers check it before and after a read.
// A run or a rollback adds two to it, so a read that passes the shut gate notices them.
type gateReason uint8

const (
	speculating gateReason = 1 << iota // the keyspace has uncommitted changes
	undecided                          // this node leads, and a cross-partition transaction is prepared
	unapplied                          // such a transaction was rolled back for a snapshot, but its entry is in flight
)

// shutGate keeps readers out. It must be called with mu held.
func (r *Replica) shutGate(why gateReason) {
	was := r.state.get().hidden
	if was == 0 {
		r.gate.Add(1)
	} else if was == undecided { // reads may be passing: see readonly_prepared.go
		r.gate.Add(2)
	}
	r.state.setHidden(was | why)
}

// beginHiding shuts the gate for a change that readers must not see. The caller must not hold mu.
func (r *Replica) beginHiding() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shutGate(speculating)
}

// openGate clears reasons. If none is left, it runs the waiting reads.
func (r *Replica) openGate(why gateReason) {
	r.mu.Lock()
	was := r.state.get().hidden
	r.state.setHidden(was &^ why)
	var readers []*Request
	if was != 0 && was&^why == 0 {
		r.gate.Add(1)
		readers, r.queue.waitingReads = r.queue.waitingReads, nil
	}
	r.mu.Unlock()
	for _, b := range readers {
		r.read(b)
	}
}

// idleSpeculation returns the speculation that alone keeps the gate shut, if it only waits for its entries; else nil.
// It must be called with mu held.
func (r *Replica) idleSpeculation() *speculation {
	s := r.speculated.Load()
	if s == nil || r.state.get().hidden != speculating || s.locked || s.running || s.failed || s.ended {
		return nil
	}
	return s
}

// lastChange reports whether the keyspace can be read now. If so, it also returns the last uncommitted entry that
// changes one of the keys, or nil. It must be called with mu held.
func (r *Replica) lastChange(keys KeySet) (pr *proposal, readable bool) {
	if r.state.get().hidden == 0 || r.preparedWith(viewOutcome) != nil {
		return nil, true
	}
	s := cmp.Or(r.idleSpeculation(), r.bypassedSpeculation(keys))
	if s == nil {
		return nil, false
	}
	if n := min(int(s.uncommitted.latest(keys))-len(s.committed), len(s.runs)); n > 0 {
		pr = s.runs[n-1]
	}
	return pr, true
}

// admitKeys reports whether keys hold committed values. A read is valid if the gate is the same afterwards.
// passTx is for WATCH, which needs no confirmUndecided because a transaction that commits breaks the guard.
func (r *Replica) admitKeys(keys KeySet, passTx bool) (gate uint64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	pr, ok := r.lastChange(keys)
	return r.gate.Load(), ok && pr == nil || passTx && (r.passesTransaction(keys) || r.preparedWith(viewBefore) != nil)
}

// AdmitCall is admitKeys for the keys of a call.
func (r *Replica) AdmitCall(cmd *command.Command, args [][]byte) (gate uint64, ok bool) {
	var keys KeySet
	keys.Add(cmd, args)
	return r.admitKeys(keys, false)
}

// admitBatch reports whether a batch may read now, and sets b.after and b.before.
func (r *Replica) admitBatch(b *Request) (gate uint64, ok bool) {
	if gate, b.after, b.before = r.gate.Load(), nil, nil; gate&1 == 0 {
		return gate, true
	}
	b.ReadKeys(r.host.Table)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.gate.Load(), r.mayRead(b)
}

// mayRead is admitBatch with mu held. A batch without commands comes from whenReadable, and needs committed keys.
func (r *Replica) mayRead(b *Request) (ok bool) {
	b.after, ok = r.lastChange(b.keys)
	if b.before = r.preparedWith(viewBefore); b.before != nil {
		return b.Count > 0 || !b.awaitsTx
	}
	return ok && (b.after == nil || b.Count > 0) || !b.awaitsTx && r.passesTransaction(b.keys)
}

// holdReply answers a read when the entry whose changes it has seen commits. If that entry fails, the read is retried.
func (q *writeQueue) holdReply(b *Request) {
	q.mu.Lock()
	pr := b.after
	inFlight, committed := slices.Contains(q.inflight, pr), pr.applying
	if b.after = nil; inFlight {
		pr.unchanged = append(pr.unchanged, b)
	}
	q.mu.Unlock()
	switch {
	case inFlight:
	case committed:
		b.Done(nil)
	default:
		b.Done(host.ErrNotLogged)
	}
}

// admitWaiting runs the waiting reads that the gate now admits, and returns the number of the others.
func (r *Replica) admitWaiting() (left int) {
	r.mu.Lock()
	readers := extractRequests(&r.queue.waitingReads, r.mayRead)
	left = len(r.queue.waitingReads)
	r.mu.Unlock()
	for _, b := range readers {
		r.read(b)
	}
	return left
}

// spares reports whether s is held by a cross-partition transaction, and the keys were committed when it last
// paused. s may be nil. It must be called with the replica's mu held.
func (s *speculation) spares(keys KeySet) bool {
	return s != nil && s.locked && !s.failed && !s.ended && !keys.all && s.uncommitted.latest(keys) <= uint64(len(s.committed))
}

// heldByTransaction reports whether a cross-partition transaction holds the partition.
func (r *Replica) heldByTransaction() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.speculated.Load()
	return s != nil && s.locked
}

// passesTransaction reports whether keys may be read now although a cross-partition transaction
// holds the partition. It must be called with mu held.
func (r *Replica) passesTransaction(keys KeySet) bool {
	s := r.speculated.Load()
	return s.spares(keys) && !s.running && (!s.readOnly || r.state.get().hidden&undecided == 0)
}

// hideUnapplied follows a rollback. If the entry of a cross-partition transaction is in flight, it may still commit,
// and other partitions may have unlocked already. Readers must therefore wait for it instead of seeing the old values.
func (r *Replica) hideUnapplied() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, pr := range r.queue.inflight {
		if pr.locks {
			pr.hides = true
			r.shutGate(unapplied)
		}
	}
}

// revealAfter ends hideUnapplied. The proposal must no longer be in flight.
func (r *Replica) revealAfter(pr *proposal) {
	if pr.hides {
		r.openGate(unapplied)
	}
}

// Stamp returns a counter that is odd while the data is uncommitted or incomplete, and differs after each such period.
func (r *Replica) Stamp() uint64 {
	gate, generation := r.gate.Load(), r.generation.Load()
	return (gate+generation)<<1 | (gate|generation)&1
}

// MayStartReadLease reports whether a follower without a read lease may get one now. A cross-partition transaction
// relies on FollowersRead. The only partition has none, and a stream of scripts would keep its gate shut.
func (r *Replica) MayStartReadLease() bool {
	return r.host.Layout().Beside(r.p).Single() || r.gate.Load()&1 == 0
}

// FollowersRead reports whether a follower may serve reads of a partition that this node leads. If it returns false
// during a cross-partition transaction, the result stays false until the gate opens.
func (r *Replica) FollowersRead() bool { return r.host.Cluster.HasReadLeases(r.p) }

// Gate returns the gate's counter. A read is valid only if it is the same afterwards.
func (r *Replica) Gate() uint64 { return r.gate.Load() }

// Generation returns a counter that is odd while the data is being replaced.
func (r *Replica) Generation() uint64 { return r.generation.Load() }

// Redoing returns a counter that is odd while a transaction is partly applied.
func (r *Replica) Redoing() uint64 { return r.redoing.Load() }
