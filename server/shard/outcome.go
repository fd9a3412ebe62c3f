package shard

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
func (pt *partition) HasPrepared(id wire.TxID) bool {
	x := pt.prepared.Load()
	return x != nil && x.id == id
}

// HasDecided reports whether id is the last transaction that this home has committed with partition p.
func (pt *partition) HasDecided(id wire.TxID, p int) bool {
	pt.txMu.Lock()
	defer pt.txMu.Unlock()
	return pt.committed[p] == id
}

// Finish logs the outcome of a transaction, if it is prepared here.
func (pt *partition) Finish(id wire.TxID, committed bool) {
	if x := pt.prepared.Load(); x != nil && x.id == id {
		pt.proposeFinish(x, committed)
	}
}

const (
	askOutcomeAfter = 200 // ms; the coordinator normally reports it much sooner
	askOutcomeAgain = 200 // ms; an answer may be lost
)

// askOutcome asks the home about a transaction that has been prepared here for a while.
func (pt *partition) askOutcome(now int64) {
	x := pt.prepared.Load()
	if x == nil || !pt.Leads() || x.finishing.Load() || now-x.since < askOutcomeAfter || now-x.asked < askOutcomeAgain {
		return
	}
	x.asked = now
	pt.log.homes.Ask(x.id, pt.p, func(s wire.TxStatus) {
		if s != wire.TxMoved {
			x.heard.Store(clock.Steady())
		}
		if s == wire.TxCommitted || s == wire.TxAborted {
			pt.proposeFinish(x, s == wire.TxCommitted)
		}
	})
}

// homeIsDown reports whether the partition is held by a prepared transaction whose home has no
// majority, or has not answered for longer than an election takes.
func (pt *partition) homeIsDown(now int64) bool {
	l, x := pt.log, pt.prepared.Load()
	if x == nil {
		return false
	}
	silence := now - max(x.since, x.heard.Load())
	return l.homes.Down(x.id) || !x.finishing.Load() && silence > max(l.host.Timeout(), CoordinatorLost).Milliseconds()
}

// undecided tells whether a transaction is prepared here that may be committed in its home, and acknowledged:
// what it has changed is behind every index.
func (pt *partition) undecided() bool { return pt.prepared.Load() != nil }
