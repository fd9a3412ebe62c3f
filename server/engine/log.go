package engine

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// Log orders writes. The server hands it calls and never applies by itself, so
// that a node of a cluster differs from a single one by its Log alone.
//
// A call that cannot be answered at once is added to its session's inflight calls, if it
// names them; else its caller waits.
type Log interface {
	// Propose orders a write. True: applied, and replied to in the call's
	// writer. False: it is among the call's Inflight.
	Propose(c *Call) (done bool)

	// Read runs a call that changes nothing, so that it sees all that was
	// acknowledged before; done as for Propose.
	Read(c *Call) (done bool)

	// Transact orders a batch of calls as one entry, and waits for it.
	Transact(b *Batch)

	// Watch begins to guard a key of the selected database of db, and may wait for
	// another node. Each guard is given back by Unwatch.
	Watch(db *store.DB, now int64, key []byte) (Guard, error)
	Unwatch(guards []Guard)

	// NewInflight returns no calls yet; nil: calls are always done at once.
	NewInflight() Inflight

	// MayBlock tells whether Transact may wait for long, so that no loop may call it.
	MayBlock() bool

	// PerformEvictions evicts on this node, as far as that is for the caller to do.
	PerformEvictions(now int64) EvictStatus

	// EnforceQuotas evicts within the quotas of the prefixes of a write's keys, likewise;
	// full is a prefix that has none.
	EnforceQuotas(now int64, db int, cmd *command.Command, args [][]byte) (status EvictStatus, full string)

	// Expire and Maintain do a step of background work. True: there is more.
	Expire(now int64) (more bool)
	Maintain(now int64) (more bool)
}

// Inflight is the calls of one session that are in flight, in order, and the replies
// of those behind them. One goroutine may use it.
type Inflight interface {
	// Out is where calls reply that are done at once, while there are others
	// before them that are not.
	Out() *protocol.Writer

	// Taken is how many calls are in flight.
	Taken() int

	// Uses reports whether one of the calls goes to partition p.
	Uses(p int) bool

	// Submit sends what was taken on its way. completed is called once, from any
	// goroutine, when all of it is answered.
	Submit(completed func())

	// Abandon tells that nobody waits for the answers any more.
	Abandon()

	// Complete writes all replies in order, telling of each call that was taken what
	// it wrote, and leaves it empty, to be used again.
	Complete(out *protocol.Writer, each func(i int, out *protocol.Writer, mark int))
}

// Solo is the log of a node that is alone: what it is handed is run at once.
type Solo struct{ *Engine }

// Propose applies the call.
func (s Solo) Propose(c *Call) bool {
	s.Apply(c)
	return true
}

// Read runs the call.
func (s Solo) Read(c *Call) bool {
	s.Engine.Read(c)
	return true
}

// Transact runs the batch, unless a quota refuses it.
func (s Solo) Transact(b *Batch) {
	s.PlanQuotas(b, 0)
	if b.Err = s.checkQuotas(b.DB, b.Quotas...); b.Err == nil {
		s.lockAndTransact(b, true)
	}
}

// Watch guards a key.
func (s Solo) Watch(db *store.DB, now int64, key []byte) (Guard, error) {
	return s.Engine.Watch(db, now, key), nil
}

// Unwatch gives guards back.
func (s Solo) Unwatch(guards []Guard) { s.Engine.Unwatch(guards...) }

// NewInflight returns nil: nothing is ever in flight.
func (Solo) NewInflight() Inflight { return nil }

// MayBlock is false: a batch takes no longer than what it does.
func (Solo) MayBlock() bool { return false }
