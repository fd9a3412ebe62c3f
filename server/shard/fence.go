package shard

import (
	"context"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A fenced cluster refuses writes. Sessions check the fence before they submit a write, and leaders check
// it again for the writes that were already on their way. A cross-partition transaction is checked only
// at its home, so that it commits or fails as a whole. Keys still expire and are still evicted.

// Drain returns when a partition that this node leads has finished the writes that were queued before
// the call. It logs an empty batch behind them.
func (l *Log) Drain(ctx context.Context, p int) error {
	done := make(chan error, 1)
	b := newBatch()
	b.p, b.Flags, b.deadline = p, wire.FlagWrites, l.host.Deadline()
	b.done = func(_ *batch, err error) { done <- err }
	l.parts[p].push(b, false)
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// refuseFencedCommands replaces the write commands of a batch with refusals. The batch still goes through
// the log, because it may be the retry of one that was applied.
func (pt *partition) refuseFencedCommands(b *batch) {
	if b.Count == 0 || b.exclusive != nil {
		return
	}
	var args [][]byte
	var kept wire.Batch
	atomic := b.isAtomic()
	for d := (pack.Reader{Rest: b.Body}); d.More(); {
		args = wire.ReadArgs(&d, args)
		cmd, err := pt.log.host.Table.Resolve(args)
		if atomic || err == nil && cmd.Is(command.Write) && !cmd.Is(command.Agreed) {
			kept.Add([][]byte{nil, nil, []byte(host.ErrFenced)})
		} else {
			kept.Add(args)
		}
	}
	b.ReplaceCommands(&kept)
}
