package shard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Transact runs a batch on the node that leads the partition of its keys, when its
// turn comes, and waits for it.
func (l *Log) Transact(t *engine.Batch) {
	l.demand.CountTransaction(t)
	keys := t.Keys
	for i := range t.Guards {
		keys = append(keys, t.Guards[i].Key)
	}
	tooLong := l.host.CheckWriteSize(t.Needs)
	switch {
	case !l.host.Up():
		t.Err = host.ErrDown
	case tooLong != nil:
		t.Err = tooLong
	case l.host.Layout().Single() && (t.All || len(keys) > 0):
		l.transact(t, 0, nil)
	case len(keys) == 0:
		l.transactKeyless(t)
	case l.host.Layout().Together(keys):
		slot := protocol.Slot(keys[0])
		t.Within = func(key []byte) bool { return protocol.Slot(key) == slot }
		l.transact(t, l.host.Layout().Of(keys[0]), nil)
	case t.OneSlot || !l.txns.mayLockSeveral():
		t.Err = protocol.ErrCrossSlot
	default:
		list := l.host.Layout().OfKeys(keys)
		t.Within = func(key []byte) bool { return slices.Contains(list, l.host.Layout().Of(key)) }
		home, leave := l.txns.homeOf(t, list)
		defer leave()
		if home < list[0] {
			l.transact(t, home, list)
			return
		}
		l.transact(t, list[0], list[1:])
	}
}

// transactKeyless runs a batch that names no keys: here, unless it is found to touch some. Then the first of them
// says where it is run. A wide batch runs in partition 0, so that it locks the others in ascending order.
func (l *Log) transactKeyless(t *engine.Batch) {
	if !t.All {
		t.Attempt.OnShortage = command.Block
		l.host.Engine.Transact(t)
		return
	}
	home := t.Home
	if t.Seq == 0 && !(t.Wide && l.txns.mayFindKeys(t)) {
		several, mark := t.Undeclared, t.Out.Mark()
		t.All, t.Probe, t.Undeclared = false, l.txns.mayFindKeys(t), false
		t.Within = func([]byte) bool { return false }
		l.runWithoutPartition(t)
		probed := t.Probe
		if t.All, t.Probe = true, false; !t.Undeclared || !probed {
			return
		}
		t.Out.Truncate(mark)
		home, t.Undeclared = l.host.Layout().Of(t.Touched), several
		if t.Wide {
			home = 0
		}
	}
	if t.Seq == 0 {
		l.demand.CountIn(home, t.OneSlot)
	}
	t.Within = func(key []byte) bool { return l.host.Layout().Of(key) == home }
	l.transact(t, home, nil)
}

// runWithoutPartition runs a batch that is refused all keys. It waits for memory in place, unless it has locked
// the variables of the function libraries.
func (l *Log) runWithoutPartition(t *engine.Batch) {
	mark, failures := t.Out.Mark(), t.Out.Errors()
	for {
		t.Attempt.OnShortage, t.Committed = command.Block, nil
		t.Attempt.Speculate(func() (discarded bool) {
			l.host.Engine.Transact(t)
			return t.Probe && t.Undeclared
		})
		if !t.Attempt.Unwound() {
			break
		}
		t.Out.Truncate(mark)
		t.Out.Excuse(failures)
		t.Attempt.Acquire(time.Now().Add(l.host.MemoryWait()))
	}
	for _, send := range t.Committed { // a probe has none
		send()
	}
}

// Spans tells whether a call has keys of several partitions that must be used at one instant: Transact runs
// it then. Calls that may be taken apart, as MGET outside of transactions, are none.
func (l *Log) Spans(cmd *command.Command, args [][]byte) bool {
	if cmd.OneKey() != 0 && cmd.Apart == nil || l.host.Layout().Single() || scatter.Splits(cmd) {
		return false
	}
	if cmd.Is(command.AllKeys) {
		return cmd.Apart != nil && l.txns.allowsWide() // SWAPDB
	}
	if cmd.Apart != nil && cmd.Apart(args) != nil { // it finds further keys when it runs
		return l.txns.mayLockSeveral()
	}
	keys := cmd.KeysOf(args, nil)
	return len(keys) > 1 && !l.host.Layout().Together(keys) && l.txns.mayLockSeveral()
}

// transaction is the content of a batch that carries scripts or transactions instead of plain commands.
type transaction struct {
	*engine.Batch
	// due has a value when an attempt is due, and is closed after the last. The session's worker starts each
	// attempt, because running or encoding a transaction may block.
	due   chan struct{}
	begun int64 // ms; the start of the current attempt
}

// submitTransaction sends t to the leader of p like any other batch, and waits for the result. others are the
// further partitions that it needs.
func (l *Log) submitTransaction(t *engine.Batch, p int, others []int) {
	if t.Seq != 0 { // it was forwarded, and its own node retries it
		if err := l.txns.Execute(t, p, others, (*transferHost)(l)); err != nil {
			t.Err = err
		}
		return
	}
	b, mark := &batch{p: p, Batch: wire.Batch{Flags: wire.FlagWrites, Count: 1}}, t.Out.Mark()
	b.tx, b.done = &transaction{Batch: t, due: make(chan struct{}, 1)}, l.answered
	if b.deadline = l.host.Deadline(); l.number(b) {
		l.route(b)
	}
	for range b.tx.due {
		t.Out.Truncate(mark)
		l.attempt(b, others)
	}
	switch t.Uncertain = b.maybeLogged; {
	case len(b.answer) > 0 && (b.err == nil || errors.Is(b.err, protocol.ErrBusy)):
		t.Elsewhere = true
		wire.AdoptBuffer(t.Out, b.answer)
		t.Out.Raw(b.answer)
	case errors.Is(b.err, host.ErrDown) && (len(others) > 0 || l.txns.mayFindKeys(t) && (t.Wide || l.leaders.HasLeader(p))):
		t.Err = host.ErrLocked
	case b.err != nil:
		t.Err = b.err
	}
	if reply, _ := t.Out.Since(mark); bytes.HasPrefix(reply, host.UnknownOutcomePrefix) { // from the reply cache
		t.Uncertain = true
	}
	if t.Err != nil { // a participant can refuse after the body has replied
		t.Out.Truncate(mark)
	}
}

// attempt runs the transaction of a batch on this node, or forwards it.
func (l *Log) attempt(b *batch, others []int) {
	t := b.tx
	if t.begun = clock.Steady(); t.Seq == 0 {
		t.Origin, t.Seq = b.Origin, b.Seq|l.transactionBits()
		if l.leaders.HasLeader(b.p) { // the wait for a sequence number was only a queue
			b.deadline = t.begun + l.host.Timeout().Milliseconds()
		}
	}
	t.Broken, t.Elsewhere, t.Cut, b.answer = false, false, false, nil
	if b.maybeLogged { // a deferred batch gets a new number, so it could run twice
		t.Attempt.Allowance = 0
	}
	switch {
	case l.leaders.Leads(b.p):
		b.done(b, l.txns.Execute(t.Batch, b.p, others, (*transferHost)(l)))
	case t.Encode == nil:
		b.done(b, host.ErrNotLogged)
	default:
		l.forward([]*batch{b})
	}
}

// ForwardHeader is the spare capacity with which the result of Batch.Encode is sent without another copy.
const ForwardHeader = 3 * binary.MaxVarintLen64

// encodeTransaction returns the body of a CallTransact message.
func encodeTransaction(b *batch) []byte {
	head := binary.AppendUvarint(make([]byte, 0, ForwardHeader), uint64(b.p))
	head = binary.LittleEndian.AppendUint64(head, b.tx.Origin)
	return slices.Insert(b.tx.Encode(), 0, binary.AppendUvarint(head, b.tx.Seq)...)
}

// serveTransact runs a batch for another node.
func (l *Log) serveTransact(from cluster.NodeID, body []byte, reply func([]byte)) {
	l.traffic.taken.Add(1)
	d := pack.Reader{Rest: body}
	p, origin, seq := int(d.Uvarint()), d.U64(), d.Uvarint()
	if d.Bad || !l.host.Layout().Has(p) || !l.leaders.Leads(p) || l.o.Run == nil {
		reply([]byte{endMoved})
		return
	}
	l.txns.Senders.note(from, origin)
	what := host.Retain(d.Rest)
	l.host.Go(func() {
		answer, err := l.o.Run(what, p, origin, seq)
		switch {
		case err == nil:
			reply(slices.Insert(answer, 0, endDone))
		case host.DeferredBytes(err) > 0:
			reply(binary.AppendUvarint([]byte{endDeferred}, uint64(host.DeferredBytes(err))))
		case errors.Is(err, host.ErrNeedsScripts):
			reply([]byte{endNeedsScripts})
		case errors.Is(err, host.ErrLogFull) && l.host.Supports(meta.FeatureRelease6):
			reply([]byte{endMoved, endHeld})
		case errors.Is(err, host.ErrNotLogged), errors.Is(err, host.ErrDown):
			reply([]byte{endMoved})
		case errors.Is(err, cluster.ErrUnknown):
			reply([]byte{endUnknown})
		default: // it cannot be run at all
			var w protocol.Writer
			w.Error(err)
			text, _ := w.Bytes()
			end := endDone
			if strings.HasSuffix(err.Error(), protocol.ErrBusy.Error()) { // EXEC says more before it
				end = endBusy
			}
			reply(append([]byte{end}, text...))
		}
	})
}
