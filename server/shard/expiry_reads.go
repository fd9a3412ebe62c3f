package shard

import (
	"errors"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// A read reports that data has expired only if a committed entry has a time after the deadline. Until then,
// the data can be renewed by an entry in flight, or under a later leader whose clock is slightly behind.
// tests/model/expiry.pml checks these rules.

// mustCommitTimeFirst reports whether a read at the time now may meet an uncommitted expiry, and must not
// run to find out. A discarded read would already have published its keymiss event.
func (pt *partition) mustCommitTimeFirst(now int64) bool {
	return pt.log.host.Engine.Hears(command.NotifyKeyMiss) && pt.mayMeetUncommittedExpiry(now)
}

func (pt *partition) mayMeetUncommittedExpiry(now int64) bool {
	return max(pt.log.host.Keyspace.DueIn(pt.p), pt.latestEntryTime.Load()) < now
}

// commitTime logs an empty batch, and then runs the read b at the committed time.
func (pt *partition) commitTime(b *batch) {
	var ended atomic.Bool // see takeHeldReads
	pt.push(&batch{
		p: pt.p, Batch: wire.Batch{Flags: wire.FlagWrites}, commitsTime: true,
		deadline: pt.log.host.Deadline(),
		done: func(_ *batch, err error) {
			switch {
			case ended.Swap(true):
			case errors.Is(err, protocol.ErrBusy):
				b.answer = wire.Refuse(b.Count, protocol.ErrBusy)
				b.done(b, nil)
			case errors.Is(err, host.ErrLogFull) && !pt.ReadOnly():
				b.done(b, host.ErrLogFull)
			case err != nil:
				b.done(b, host.ErrNotLogged)
			default:
				b.timeCommitted = true
				pt.read(b)
			}
		},
	}, false)
}

// beginExpiryWatch watches a view that the run uses, until endExpiryWatch.
func (run *Run) beginExpiryWatch(db *store.DB) {
	if db.BeginExpiryWatch(run.pt.latestEntryTime.Load()); run.s.readOnly {
		db.LimitExpiryWatch(run.pt.pendingRenewals().has)
	}
}

func (run *Run) endExpiryWatch(db *store.DB) { run.sawExpiry = db.EndExpiryWatch() || run.sawExpiry }
