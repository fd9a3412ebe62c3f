package shard

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// participant runs one partition's share of a transaction that has another home. It is an exclusive run on
// the partition's leader, and its calls arrive in messages. It holds the partition until its effects are
// prepared. From then on, the preparedTx keeps the partition locked.
type participant struct {
	log   *Log
	id    wire.TxID
	p     int
	turn  *exclusiveRun
	batch engine.Batch
	what  wire.TxOp // of the first message
	began time.Time

	started atomic.Bool // it has got its turn

	request  txRequest          // the current message
	requests chan txRequest     // the later messages
	quit     chan struct{}      // closed when the transaction is aborted
	verdict  chan wire.TxStatus // the home's replies to wire.TxAsk
	once     sync.Once
	answer   []byte
	idle     idleRun

	staysLocked bool // see twophase_unlock.go
}

// txRequest is a message to a participant.
type txRequest struct {
	what  wire.TxOp
	body  pack.Reader
	reply func([]byte)
}

// participants holds the participants on this node that have not prepared yet.
type participants struct {
	mu  sync.Mutex
	all map[participantID]*participant // guarded by mu
}

// find returns the participant of a transaction in partition p, or nil.
func (ps *participants) find(id wire.TxID, p int) *participant {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.all[participantID{id, p}]
}

type participantID struct {
	tx wire.TxID
	p  int
}

const (
	// turnWithin is how long a transaction that holds other partitions waits for its turn.
	turnWithin = 2 * time.Second
	// tryWithin applies to a partition below one that the transaction holds, where waiting could deadlock.
	tryWithin = 20 * time.Millisecond
	// atOnceWithin applies when all partitions are tried in parallel. After it, they are locked in order.
	atOnceWithin = 2 * time.Millisecond
	// coordinatorSilent is how long a participant waits for a message before it asks whether the transaction is
	// still in progress.
	coordinatorSilent = 300 * time.Millisecond
	// coordinatorLost is how long the home may leave such questions unanswered.
	coordinatorLost = 2 * time.Second
)

// serveTx receives a message of a transaction.
func (l *Log) serveTx(_ cluster.NodeID, body []byte, reply func([]byte)) {
	l.handleTx(host.Retain(body), reply)
}

// handleTx is serveTx for a message that it may keep. reply may keep the answer.
func (l *Log) handleTx(body []byte, reply func([]byte)) {
	d := pack.Reader{Rest: body}
	r := txRequest{what: wire.TxOp(d.Byte()), reply: reply}
	id, p := wire.ReadTxID(&d), int(d.Uvarint())
	if r.body = d; d.Bad || !l.host.Layout().Has(p) || !l.host.Layout().Has(id.Home) {
		reply([]byte{byte(wire.TxMoved)})
		return
	}
	switch {
	case r.what&wire.TxAsk != 0:
		l.outcome(id, p, func(s wire.TxStatus) { reply([]byte{byte(s)}) })
	case r.what&(wire.TxAbort|wire.TxCommit) != 0:
		l.endTx(id, p, r.what&wire.TxCommit != 0)
		reply(nil)
	case r.what&wire.TxJoin != 0:
		l.join(id, p, r)
	default:
		x := l.participants.find(id, p)
		if x == nil {
			reply([]byte{byte(wire.TxMoved)})
			return
		}
		x.requests <- r // there is room: the coordinator waits for each answer
	}
}

// join starts a participant, which replies once it has had its turn.
func (l *Log) join(id wire.TxID, p int, r txRequest) {
	x := &participant{log: l, id: id, p: p, requests: make(chan txRequest, 1), quit: make(chan struct{}), verdict: make(chan wire.TxStatus, 1)}
	x.what, x.began = r.what, time.Now()
	x.batch = engine.Batch{DB: l.host.Keyspace.View(), Now: l.host.Clock.Millis(), MayRunLong: true, Out: new(protocol.Writer), Body: x.body}
	x.batch.OutOfMemory = func() error { return protocol.ErrOOM }
	x.batch.Needs = int64(r.body.Uvarint())
	for range r.body.Uvarint() {
		x.batch.Guards = append(x.batch.Guards, engine.ReadGuard(&r.body))
		if r.body.Bad {
			break
		}
	}
	x.request = r
	if r.body.Bad || !l.leaders.Leads(p) {
		r.reply([]byte{byte(wire.TxMoved)})
		return
	}
	key := participantID{id, p}
	l.participants.mu.Lock()
	if l.participants.all == nil {
		l.participants.all = map[participantID]*participant{}
	}
	l.participants.all[key] = x
	l.participants.mu.Unlock()
	ran := l.host.Go(func() {
		x.run()
		l.participants.mu.Lock()
		if l.participants.all[key] == x { // a coordinator joins again after wire.TxFull
			delete(l.participants.all, key)
		}
		l.participants.mu.Unlock()
		x.drop()
	})
	if !ran {
		r.reply([]byte{byte(wire.TxMoved)})
	}
}

// patience returns how long the run waits for its turn.
func (x *participant) patience() time.Duration {
	switch {
	case x.what&wire.TxParallel != 0:
		return atOnceWithin
	case x.what&wire.TxTry != 0:
		return tryWithin
	}
	return turnWithin
}

// waitsOn reports whether a run that locks its partition out of order may keep waiting. It may if the
// partition's current holder cannot be waiting for another partition.
func (x *participant) waitsOn(pt *partition) bool {
	finishing := x.what&wire.TxTry != 0 && pt.prepared.Load() != nil
	return (finishing || x.what&wire.TxParallel != 0) && !pt.unprepared.Load() && time.Since(x.began) < turnWithin
}

// drop refuses a message that arrived after the run had ended.
func (x *participant) drop() {
	select {
	case r := <-x.requests:
		r.reply([]byte{byte(wire.TxMoved)})
	default:
	}
}

// run runs the transaction's part, and answers the last message.
func (x *participant) run() {
	x.turn = &exclusiveRun{batch: &x.batch, participant: x, eager: x.log.parts[x.id.Home].isEager(x.id)}
	err := x.log.takeTurn(x.p, x.turn)
	status := wire.TxDone
	switch {
	case x.batch.TooLong > 0:
		x.reply(wire.TxRefused, []byte(err.Error()))
		return
	case errors.Is(err, protocol.ErrBusy):
		status = wire.TxBusy
	case err != nil || x.batch.Cut:
		status = wire.TxMoved
	case x.batch.Err != nil:
		status = wire.TxFull
	case x.batch.Broken:
		status = wire.TxBroken
	}
	prepared := x.log.parts[x.p].prepared.Load()
	mine := prepared != nil && prepared.id == x.id
	if status == wire.TxDone {
		x.answer[0] = 0
		if mine {
			x.answer[0] = 1
		}
		x.reply(wire.TxDone, x.answer)
	} else {
		x.reply(status, nil)
	}
	if mine && x.aborted() { // the abort arrived before the prepare was applied
		x.log.parts[x.p].proposeFinish(prepared, false)
	}
}

// reply answers the current message. It takes ownership of rest.
func (x *participant) reply(s wire.TxStatus, rest []byte) {
	if x.request.reply == nil {
		return
	}
	x.request.reply(slices.Insert(rest, 0, byte(s)))
	x.request, x.answer = txRequest{}, nil
}

// body runs calls as they arrive, until the coordinator requests the prepare.
func (x *participant) body(tx *engine.Tx) {
	x.started.Store(true)
	for {
		if x.log.parts[x.p].awaitsRetime() {
			tx.Cut()
			return
		}
		if x.request.what&wire.TxCalls == 0 {
			x.request.body = pack.Reader{}
		}
		if x.answer = x.runCalls(tx, &x.request.body); x.answer == nil {
			tx.Cut()
			return
		}
		x.request.body = pack.Reader{} // so that the message can be collected
		if x.request.what&wire.TxPrepare != 0 {
			return
		}
		more := false
		if !x.turn.yield(func() {
			x.idle.set(tx)
			defer x.idle.set(nil)
			x.reply(wire.TxDone, x.answer)
			more = x.next()
		}) || !more {
			tx.Cut()
			return
		}
	}
}

// runCalls runs the calls of a message. It returns their results after a byte for the prepared flag, or
// nil if the run must abort.
func (x *participant) runCalls(tx *engine.Tx, calls *pack.Reader) []byte {
	answer := make([]byte, 1, 64)
	for calls.More() {
		switch call := wire.ReadTxCall(calls); {
		case calls.Bad:
			return nil
		case call.Flags&wire.CallBlockReads != 0: // a coordinator of release 0.3 publishes messages before it commits
			x.turn.open.speculation.hide(everyKey)
		case call.Flags&wire.CallStayLocked != 0:
			x.staysLocked = true
		case call.Flags&wire.CallUsage != 0:
			answer = binary.LittleEndian.AppendUint64(answer, uint64(tx.Memory()))
		case call.Flags&wire.CallCut == 0:
			answer = x.log.runTxCall(tx.RunHere, &x.batch, call, answer)
		case x.log.addToCut(call.Client, x.p):
			answer = append(answer, x.log.host.Cluster.ID()...)
		default:
			return nil
		}
	}
	return answer
}

// next waits for the next message. It returns false if the transaction was aborted or abandoned.
func (x *participant) next() bool {
	heard := time.Now() // from the home
	ask := time.NewTimer(coordinatorSilent)
	defer ask.Stop()
	for {
		select {
		case x.request = <-x.requests:
			return true
		case <-x.quit:
			return false
		case <-x.log.host.Quit:
			return false
		case s := <-x.verdict:
			if s == wire.TxUndecided {
				heard = time.Now()
			} else if s != wire.TxMoved {
				return false
			}
			continue
		case <-ask.C:
		}
		if time.Since(heard) > coordinatorLost || !x.log.leaders.Leads(x.p) {
			return false
		}
		ask.Reset(coordinatorSilent)
		if !x.id.HasHome() {
			continue
		}
		x.log.askHome(x.id, x.p, func(s wire.TxStatus) {
			select {
			case x.verdict <- s:
			default:
			}
		})
	}
}

func (x *participant) abort() { x.once.Do(func() { close(x.quit) }) }

func (x *participant) aborted() bool {
	select {
	case <-x.quit:
		return true
	default:
		return false
	}
}

// endTx commits or aborts a partition's share of a transaction, as its home has decided.
func (l *Log) endTx(id wire.TxID, p int, committed bool) {
	x := l.participants.find(id, p)
	if x != nil && !committed {
		x.abort()
	}
	if prepared := l.parts[p].prepared.Load(); prepared != nil && prepared.id == id {
		l.parts[p].proposeFinish(prepared, committed)
	}
}
