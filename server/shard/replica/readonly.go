package replica

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// While a partition's disks are full, its entries in flight cannot be committed, but its leader
// stays. In this read-only mode no client waits for those entries. Their writers get an unknown outcome,
// and transactions and scripts run on the committed state. That is linearizable, because none of the
// entries has been acknowledged. A run that changes anything is rolled back, because the entries may still
// be applied before it.

// setReadOnly is called on every tick.
func (r *Replica) setReadOnly(on bool) {
	if !on {
		if r.transition(onDisksRecovered).log == logReadOnly {
			r.advanceLater()
		}
		return
	}
	r.transition(onDisksFailed)
	if s := r.speculated.Load(); s != nil && r.queue.hasRunsInFlight(s) {
		r.host.Go(func() { r.rollBack(s, host.ErrLogFull) })
	}
	if x := r.prepared.Load(); x != nil && r.Leads() && r.viewIsOutdated(x) {
		r.host.Go(func() { r.updateView(x) })
	}
	r.openGate(unapplied) // the transaction still locks the partitions that it has read; see txn/unlock.go
	writers, readers := r.queue.abandonInFlight(r.host.Table)
	completeAll(append(writers, r.queue.drain(r.queue.isInFlight)...), cluster.ErrUnknown)
	completeAll(readers, host.ErrNotLogged)
	completeAll(r.queue.drain(func(b *Request) bool { return b.turn == nil }), host.ErrLogFull)
	r.advanceLater()
}

func (q *writeQueue) hasRunsInFlight(s *speculation) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !s.ended && slices.ContainsFunc(q.inflight, func(pr *proposal) bool { return pr.speculation == s })
}

// abandonInFlight detaches the batches from the proposals in flight. The proposals stay, so that no later
// run is based on a state without them. readers have seen the effects of a run, and changed nothing.
func (q *writeQueue) abandonInFlight(table *command.Table) (writers, readers []*Request) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.working { // a proposal may still be being encoded
		return nil, nil
	}
	for _, pr := range q.inflight {
		if pr.applying || pr.speculation != nil && !pr.speculation.ended {
			continue
		}
		if pr.renews == nil && (pr.plain || pr.effects) {
			pr.renews = renewedBy(table, pr.entry)
		}
		for _, b := range pr.requests {
			pr.abandoned = append(pr.abandoned, b.ID())
		}
		writers, readers = append(writers, pr.requests...), append(readers, pr.unchanged...)
		pr.requests, pr.unchanged = nil, nil
	}
	return writers, readers
}

// nextReadOnly is next in read-only mode. It must be called with mu held.
func (r *Replica) nextReadOnly() step {
	if len(r.queue.queued) == 0 || !r.Leads() || r.state.get().phase == phaseRetiming {
		return stepNone
	}
	if r.state.get().hidden != 0 && r.preparedWith(viewBefore) == nil && r.preparedWith(viewOutcome) == nil {
		return stepNone
	}
	if b := r.queue.queued[0]; b.turn == nil || r.queue.isInFlight(b) {
		return stepNone
	}
	return stepRead
}

// isInFlight reports whether b is the retry of a batch that is in flight. It must not run in read-only mode,
// because it might report that nothing was changed. It must be called with mu held.
func (q *writeQueue) isInFlight(b *Request) bool {
	return b.Seq != 0 && slices.ContainsFunc(q.inflight, func(pr *proposal) bool {
		return slices.ContainsFunc(pr.requests, b.same) || slices.Contains(pr.abandoned, b.ID())
	})
}

// No time can be committed in read-only mode, so keys expire by the leader's clock. An entry in flight has an earlier
// time, and may still renew its keys. Whether these have expired is unknown, so a read that depends on it fails.

// renewals are the keys that uncommitted writes may renew.
type renewals struct {
	sets       []*KeySet // sorted
	incomplete bool      // an entry is not abandoned yet, so its keys are unknown
}

func (rn renewals) has(key []byte) bool {
	return rn.incomplete || slices.ContainsFunc(rn.sets, func(s *KeySet) bool { return s.has(key) })
}

// refusal returns the error for a read that found one of the keys expired.
func (rn renewals) refusal() error {
	if rn.incomplete {
		return host.ErrNotLogged // it is retried
	}
	return host.ErrLogFull
}

func (r *Replica) pendingRenewals() (rn renewals) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x := r.prepared.Load(); x != nil && x.view != viewOutcome {
		rn.sets = append(rn.sets, &x.keys)
	}
	for _, pr := range r.queue.inflight {
		if pr.renews != nil {
			rn.sets = append(rn.sets, pr.renews)
		} else if pr.plain || pr.effects {
			rn.incomplete = true
		}
	}
	return rn
}

// renewedBy returns the sorted keys that an entry may renew.
func renewedBy(table *command.Table, entry []byte) *KeySet {
	e, keys := wire.MustReadEntry(entry), new(KeySet)
	if e.Kind == wire.KindBatches {
		eachWrite(table, &e, func(cmd *command.Command, args [][]byte) {
			if cmd.HasKeys() && !overwrites(cmd, args) {
				keys.Add(cmd, args)
			}
		})
	} else {
		keys.AddEntry(table, &e)
	}
	slices.Sort(keys.hashes)
	return keys
}

// overwrites reports whether a call is a common write whose effect does not depend on the previous value.
func overwrites(cmd *command.Command, args [][]byte) bool {
	if cmd.Name == "SET" {
		return len(args) == 3 || len(args) == 5 && slices.Contains([]string{"EX", "PX", "EXAT", "PXAT"}, string(bytes.ToUpper(args[3])))
	}
	return slices.Contains([]string{"SETEX", "PSETEX", "MSET", "DEL", "UNLINK"}, cmd.Name)
}
