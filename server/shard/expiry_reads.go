package shard

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A read reports that data has expired only if a committed entry has a time after the deadline. Until then,
// the data can be renewed by an entry in flight, or under a later leader whose clock is slightly behind.
// tests/model/expiry.pml checks these rules.

// mustCommitTimeFirst reports whether a read at the time now may meet an uncommitted expiry, and must not
// run to find out. A discarded read would already have published its keymiss event.
func (pt *partition) mustCommitTimeFirst(now int64) bool {
	return pt.log.engine.Hears(command.NotifyKeyMiss) && max(pt.log.ks.DueIn(pt.p), pt.latestEntryTime.Load()) < now
}

// commitTime logs an empty batch, and then runs the read b at the committed time.
func (pt *partition) commitTime(b *batch) {
	pt.push(&batch{
		p: pt.p, Batch: wire.Batch{Flags: wire.FlagWrites}, commitsTime: true,
		deadline: nowMs() + pt.log.timeout().Milliseconds(),
		done: func(_ *batch, err error) {
			if errors.Is(err, protocol.ErrBusy) {
				b.answer = refuse(b.Count, protocol.ErrBusy)
				b.done(b, nil)
				return
			}
			if err != nil {
				b.done(b, errNotLogged)
				return
			}
			b.timeCommitted = true
			pt.read(b)
		},
	}, false)
}
