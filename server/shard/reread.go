package shard

import (
	"slices"
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
)

// reread repeats the split reads until none can have seen part of a transaction, and then completes f.
//
// Attempts without and with locks alternate. The former wait for elections and long transactions
// without blocking anyone. The latter succeed even if transactions change the keys continuously.
func (f *inflight) reread() {
	l, list := f.log, f.detachReads()
	started := l.background.begin(func() {
		defer f.completed()
		for range mostTurns {
			if l.readUnlocked(list); !f.mayBeTorn() || l.readLocked(list) {
				return
			}
		}
		refuseAll(list, errLocked)
	})
	if !started {
		refuseAll(list, errDown)
		f.completed()
	}
}

func refuseAll(list []*batch, err protocol.Error) {
	for _, b := range list {
		b.answer = refuse(b.n, err)
	}
}

// detachReads moves the repeatable calls into new batches, and returns these in partition order.
func (f *inflight) detachReads() (list []*batch) {
	type cursor struct {
		to       *batch
		commands pack.Reader
		next     int
	}
	cursors := map[*batch]*cursor{}
	var args [][]byte
	move := func(from *batch, i int) (*batch, int) {
		c := cursors[from]
		if c == nil {
			c = &cursor{to: newBatch(), commands: pack.Reader{Rest: from.body}}
			c.to.p, c.to.db, c.to.client = from.p, from.db, from.client
			c.to.flags = from.flags & (flagRESP3 | flagNoTouch | flagNoLease)
			cursors[from], list = c, append(list, c.to)
		}
		for ; c.next <= i; c.next++ {
			args = readArgs(&c.commands, args)
		}
		if c.to.add(args); c.to.n == from.n {
			from.answer = nil
		}
		return c.to, c.to.n - 1
	}
	for i := range f.slots {
		switch s := &f.slots[i]; {
		case !s.repeatable:
		case s.gather == nil:
			s.b, s.i = move(s.b, s.i)
		default:
			for j := range s.gather.parts {
				p := &s.gather.parts[j]
				p.b, p.i = move(p.b, p.i)
			}
		}
	}
	slices.SortFunc(list, func(a, b *batch) int { return a.p - b.p })
	f.batches = append(f.batches, list...)
	return list
}

// readUnlocked submits read-only batches and waits for their answers.
func (l *Log) readUnlocked(list []*batch) {
	f, done := &inflight{log: l, batches: list}, make(chan struct{})
	for _, b := range list {
		b.sending, b.interrupted = sending{inflight: f}, false
		l.beginCheck(b, checkRepeat)
	}
	f.Submit(func() { close(done) })
	<-done
}

// readLocked answers batches in a read-only transaction, and reports whether it succeeded. It locks
// their partitions in ascending order. Then each leader reads, confirms its lease and unlocks.
func (l *Log) readLocked(list []*batch) bool {
	list = slices.DeleteFunc(slices.Clone(list), func(b *batch) bool { return !b.check.checked }) // these keep their errors
	co := &coordinator{log: l, id: l.homelessTxID(), batch: new(engine.Batch), turn: new(exclusiveRun)}
	defer func() { _ = co.conclude(nil) }() // releases the remaining locks
	for _, b := range list {
		if !co.join(b.p, nil, 0, nil) {
			return false
		}
	}
	var all sync.WaitGroup
	for i, b := range list {
		all.Go(func() { co.held[i].free = l.readAndUnlock(co.id, b) })
	}
	all.Wait()
	return !slices.ContainsFunc(co.held, func(h *heldPartition) bool { return !h.free })
}

// readAndUnlock answers a batch in a partition that the transaction has locked, and reports whether it succeeded.
func (l *Log) readAndUnlock(id txID, b *batch) bool {
	call := txCall{flags: txNoTouch | txRepeat, db: b.db, client: b.client, node: l.origin}
	if b.has(flagRESP3) {
		call.flags |= txRESP3
	}
	body := txHead(txCalls|txPrepare, id, b.p)
	for d := (pack.Reader{Rest: b.body}); d.More(); {
		call.args = readArgs(&d, call.args)
		body = call.append(body)
	}
	answer, err := l.askTx(b.p, body)
	if err != nil || len(answer) < 2 || txStatus(answer[0]) != txDone {
		return false
	}
	d := pack.Reader{Rest: answer[2:]} // after the status and the prepared flag
	b.answer = b.answer[:0]
	for range b.n {
		d.Uvarint() // the number of changes
		b.answer = pack.AppendBytes(b.answer, d.Bytes())
	}
	return !d.Bad
}
