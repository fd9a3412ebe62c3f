package replica

import (
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A partition that has prepared a transaction normally gets the outcome from the coordinator. If that
// message does not arrive, it asks the transaction's home.

// Homes reaches the partitions that decide transactions.
type Homes interface {
	// Ask requests the outcome for partition p. told receives wire.TxMoved if no leader replies. It may be called
	// immediately, or never.
	Ask(id wire.TxID, p int, told func(wire.TxStatus))
	// Down reports whether the home has no majority.
	Down(id wire.TxID) bool
}

// CoordinatorLost is how long a home may leave such questions unanswered.
const CoordinatorLost = 2 * time.Second

// HasPrepared reports whether a transaction is prepared here.
func (r *Replica) HasPrepared(id wire.TxID) bool {
	x := r.prepared.Load()
	return x != nil && x.id == id
}

// HasDecided reports whether id is the last transaction that this home has committed with partition p.
func (r *Replica) HasDecided(id wire.TxID, p int) bool { return r.machine.HasDecided(id, p) }

// Finish logs the outcome of a transaction, if it is prepared here.
func (r *Replica) Finish(id wire.TxID, committed bool) {
	if x := r.prepared.Load(); x != nil && x.id == id {
		r.proposeFinish(x, committed)
	}
}

const (
	askOutcomeAfter = 200 // ms; the coordinator normally reports it much sooner
	askOutcomeAgain = 200 // ms; an answer may be lost
)

// askOutcome asks the home about a transaction that has been prepared here for a while.
func (r *Replica) askOutcome(now int64) {
	x := r.prepared.Load()
	if x == nil || !r.Leads() || x.finishing.Load() || now-x.since < askOutcomeAfter || now-x.asked < askOutcomeAgain {
		return
	}
	x.asked = now
	r.shared.homes.Ask(x.id, r.p, func(s wire.TxStatus) {
		if s != wire.TxMoved {
			x.heard.Store(clock.Steady())
		}
		if s == wire.TxCommitted || s == wire.TxAborted {
			r.proposeFinish(x, s == wire.TxCommitted)
		}
	})
}

// homeIsDown reports whether the partition is held by a prepared transaction whose home has no
// majority, or has not answered for longer than an election takes.
func (r *Replica) homeIsDown(now int64) bool {
	x := r.prepared.Load()
	if x == nil {
		return false
	}
	silence := now - max(x.since, x.heard.Load())
	return r.shared.homes.Down(x.id) || !x.finishing.Load() && silence > max(r.host.Timeout(), CoordinatorLost).Milliseconds()
}

// Undecided reports whether a transaction is prepared here. Its home may already have acknowledged it, although no
// applied index covers its changes.
func (r *Replica) Undecided() bool { return r.prepared.Load() != nil }

// PreparedChanges reports whether a prepared transaction may change a key.
func (r *Replica) PreparedChanges(key []byte) bool {
	x := r.prepared.Load()
	return x != nil && x.keys.has(key)
}
