package shard

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/transfer"
)

// A transaction that renames or copies a large value rolls back, transfers the value while it holds no partition,
// and runs again. Package transfer has the protocol. This file connects it to the partitions.

// newTransfers returns the transfers of a new transaction, or nil if a member does not support them.
func (l *Log) newTransfers() *transfer.Set {
	if !l.host.Supports(meta.FeatureRelease7) {
		return nil
	}
	return transfer.NewSet((*transferHost)(l))
}

// closeTransfers frees a transaction's captures and stages without delaying its reply.
func (l *Log) closeTransfers(s *transfer.Set) {
	if !s.Empty() {
		l.host.Go(s.Close)
	}
}

// renewGuards prepares the guards of the current transaction for another attempt, because its own writes may have
// broken them.
func (co *coordinator) renewGuards(x *exclusiveRun) {
	renewed := co.log.renewedGuards(co.batch.Guards) // those of the home
	for i, guards := range co.guards {
		if len(guards) == 0 {
			continue
		}
		args := [][]byte{[]byte(renewGuardsCall)}
		for _, g := range guards {
			args = append(args, g.Append(nil))
		}
		_, reply := co.call(co.others[i], wire.TxCall{Args: args})
		for d := (pack.Reader{Rest: reply}); d.More() && !co.failed(); {
			renewed = append(renewed, engine.ReadGuard(&d))
		}
	}
	if !co.failed() {
		x.renewed = renewed
	}
}

// renewedGuards returns a copy of local guards that ignores all changes so far.
func (l *Log) renewedGuards(guards []engine.Guard) []engine.Guard {
	guards = slices.Clone(guards)
	for i := range guards {
		l.host.Engine.RenewGuard(&guards[i])
	}
	return guards
}

// renewGuardsCall names a call whose arguments are guards. It runs no command.
const renewGuardsCall = "~RENEW"

// renewGuards appends the result of a renewGuardsCall, which holds the renewed guards, to answer.
func (l *Log) renewGuards(guards [][]byte, answer []byte) []byte {
	var renewed []byte
	for _, encoded := range guards {
		g := engine.ReadGuard(&pack.Reader{Rest: encoded})
		l.host.Engine.RenewGuard(&g)
		renewed = g.Append(renewed)
	}
	return pack.AppendBytes(append(answer, 0), renewed) // 0 changes
}

// transferHost implements transfer.Host.
type transferHost Log

// StageName returns a unique name in the stripe of a key. All nodes assign names to stripes alike.
func (h *transferHost) StageName(key []byte) []byte {
	id, stripe := h.host.NewID(), h.host.Keyspace.StripeOf(key)
	for n := 0; ; n++ {
		if name := fmt.Appendf(nil, "\x00stage:%x:%d", id, n); h.host.Keyspace.StripeOf(name) == stripe {
			return name
		}
	}
}

// Do runs a command on the leader of its key's partition. A follower with a read lease does not have the capture.
func (h *transferHost) Do(db int, args ...[]byte) []byte {
	l := (*Log)(h)
	cmd, err := l.resolveStep(args)
	if err != nil {
		return wire.ErrorReply(protocol.UnknownCommand(args))
	}
	var out protocol.Writer
	c := engine.Call{Call: command.Call{
		Cmd: cmd, Args: args, DB: l.host.Keyspace.View(), Now: l.host.Clock.Millis(), Out: &out, Settings: l.host.Settings(),
	}}
	c.DB.Select(db)
	l.addInflight(&c, cmd.Is(command.Write))
	return out.Drain()
}

// loadStage restores a piece of a stage from a snapshot.
func (pt *partition) loadStage(name, piece []byte, first bool, expireAt int64) error {
	pt.db.Begin(0, false)
	pt.db.LockKey(name)
	defer pt.db.Unlock()
	if !pt.db.Stage(name, piece, first, expireAt) {
		return wire.ErrMalformed
	}
	return nil
}
