package txn

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

const (
	// turnWithin is how long a transaction that holds other partitions waits for its turn.
	turnWithin = 2 * time.Second
	// tryWithin applies to a partition below one that the transaction holds, where waiting could deadlock.
	tryWithin = 20 * time.Millisecond
	// parallelWithin applies when all partitions are tried in parallel. After it, they are locked in order.
	parallelWithin = 2 * time.Millisecond
	// coordinatorSilent is how long a participant waits for a request before it asks the home about the transaction.
	coordinatorSilent = 300 * time.Millisecond
)

// localParticipant keeps a run open in a partition that this node leads, until it prepares. From then on, the
// replica keeps the partition locked.
type localParticipant struct {
	participantID
	replica    *replica.Replica
	calls      *callRunner
	outcomes   *Outcomes
	successor  remoteParticipant // reaches the next leader
	unregister func()            // may be nil

	turn    replica.Turn
	batch   engine.Batch
	inbox   chan pendingRequest
	aborted context.Context
	abort   func()
	started atomic.Bool // it has got its turn

	// These are used by the goroutine that has the run.
	run         *replica.Run
	current     pendingRequest
	answer      response
	staysLocked bool // see unlock.go
	waiters     bool // the run has blocked clients to serve

	mu        sync.Mutex  // guards the fields below; taken before the replica's locks
	idle      *engine.Tx  // set while it waits for a request
	lockTimer *time.Timer // limits the wait for its turn
	ended     bool
}

type pendingRequest struct {
	request
	reply func([]byte) // may keep its argument
}

func (m *Manager) newLocal(id wire.TxID, p int) *localParticipant {
	x := &localParticipant{participantID: participantID{id, p}, replica: m.replicas[p], calls: m.calls, outcomes: m.Outcomes,
		successor: m.newRemote(id, p), inbox: make(chan pendingRequest, 1)}
	x.aborted, x.abort = context.WithCancel(context.Background())
	x.turn = replica.Turn{Batch: &x.batch, Runner: x, Hold: x.hold, HoldsLocks: true}
	return x
}

// try runs calls on the coordinator's goroutine.
func (x *localParticipant) try(r request) (answer response, done bool) {
	if r.op != 0 {
		return nil, false
	}
	x.within(r.now, true, func(tx *engine.Tx) { answer = x.runCalls(tx, r.calls) })
	return answer, true
}

func (x *localParticipant) send(r request) <-chan []byte {
	if len(r.calls) > 0 || len(r.guards) > 0 { // copy the arguments and keys, because the coordinator may stop waiting
		r, _, _ = decodeRequest(r.encode(x.id, x.p))
	}
	answered := make(chan []byte, 1)
	pass, _ := x.calls.host.TryEnter() // the request may outlast the coordinator's pass
	x.handle(r, func(answer []byte) {
		pass.Leave()
		answered <- answer
	})
	return answered
}

func (x *localParticipant) finish(committed bool) {
	if !committed {
		x.abort()
	}
	if x.replica.Leads() {
		x.replica.Finish(x.id, committed)
	} else {
		x.successor.finish(committed)
	}
}

// handle starts a request.
func (x *localParticipant) handle(r request, reply func([]byte)) {
	if r.op&wire.TxJoin != 0 {
		x.join(pendingRequest{r, reply})
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.ended || len(x.inbox) > 0 {
		reply([]byte{byte(wire.TxMoved)})
	} else {
		x.inbox <- pendingRequest{r, reply}
	}
}

// join queues the participant's turn. It must not block, because the bus calls it.
func (x *localParticipant) join(r pendingRequest) {
	h := x.calls.host
	if x.current = r; !x.replica.Leads() || h.Closed() {
		x.end(host.ErrNotLogged)
		return
	}
	x.batch = engine.Batch{DB: h.Keyspace.View(), Out: new(protocol.Writer), Needs: r.needs, Guards: r.guards, Body: x.serveRequests,
		OutOfMemory: func() error { return protocol.ErrOOM }}
	x.replica.Submit(&x.turn, x.end)
	x.limitWait(r.op, time.Now())
}

// limitWait withdraws the turn unless it starts in time. A participant that locks out of order may wait longer
// while the partition's holder cannot be waiting for another partition.
func (x *localParticipant) limitWait(op wire.TxOp, began time.Time) {
	limit := max(turnWithin-time.Since(began), parallelWithin)
	if op&wire.TxParallel != 0 {
		limit = parallelWithin
	} else if op&wire.TxTry != 0 {
		limit = tryWithin
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.started.Load() || x.ended {
		return
	}
	x.lockTimer = time.AfterFunc(limit, func() {
		safe := (op&wire.TxParallel != 0 || op&wire.TxTry != 0 && x.replica.Undecided()) && !x.replica.MayBeWaiting()
		if safe && time.Since(began) < turnWithin || !x.replica.Withdraw(&x.turn) { // it may be between admission and the queue
			x.limitWait(op, began)
		} else {
			x.end(host.ErrNotLogged)
		}
	})
}

func (x *localParticipant) hold(run *replica.Run) {
	x.started.Store(true)
	x.run = run
	if run.Execute(&x.turn); run.Size() > 0 || x.staysLocked {
		run.Prepare(x.id)
	}
}

// RunBody implements replica.Runner.
func (x *localParticipant) RunBody(run *replica.Run) (repeats bool) {
	run.Speculate(&x.batch)
	return false
}

// serveRequests is the body of the turn. It returns when the coordinator requests the prepare.
func (x *localParticipant) serveRequests(tx *engine.Tx) {
	for more := true; more && !x.replica.AwaitsRetime(); {
		if x.answer, x.current.calls = x.runCalls(tx, x.current.calls), nil; x.answer == nil {
			break
		}
		if x.current.op&wire.TxPrepare != 0 {
			return
		}
		open := x.run.Yield(func() {
			x.setIdle(tx)
			defer x.setIdle(nil)
			x.reply(x.answer)
			more = x.awaitRequest()
		})
		more = more && open
	}
	tx.Cut()
}

func (x *localParticipant) setIdle(tx *engine.Tx) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.idle = tx
}

// runCalls returns nil if the run must abort.
func (x *localParticipant) runCalls(tx *engine.Tx, calls []wire.TxCall) response {
	answer := append(make([]byte, 0, 64), byte(wire.TxDone), 0)
	for _, call := range calls {
		switch {
		case call.Flags&wire.CallStayLocked != 0:
			x.staysLocked = true
		case call.Flags&wire.CallUsage != 0:
			answer = binary.LittleEndian.AppendUint64(answer, uint64(tx.Memory()))
		case call.Flags&wire.CallCut == 0:
			answer = x.calls.runTxCall(tx.RunHere, &x.batch, call, answer)
		case x.calls.cuts.add(call.Client, x.p):
			answer = append(answer, x.calls.host.Cluster.ID()...)
		default:
			return nil
		}
	}
	x.waiters = tx.HasWaiters()
	return answer
}

// awaitRequest returns false if the transaction was aborted or abandoned.
func (x *localParticipant) awaitRequest() bool {
	heard, verdicts, ask := time.Now(), make(chan wire.TxStatus, 1), time.NewTimer(coordinatorSilent)
	defer ask.Stop()
	for {
		select {
		case x.current = <-x.inbox:
			return true
		case <-x.aborted.Done():
			return false
		case <-x.calls.host.Quit:
			return false
		case s := <-verdicts:
			if s == wire.TxUndecided {
				heard = time.Now()
			} else if s != wire.TxMoved {
				return false
			}
		case <-ask.C:
			if time.Since(heard) > replica.CoordinatorLost || !x.replica.Leads() {
				return false
			}
			if ask.Reset(coordinatorSilent); x.id.HasHome() {
				x.outcomes.Ask(x.id, x.p, func(s wire.TxStatus) {
					select {
					case verdicts <- s:
					default:
					}
				})
			}
		}
	}
}

// end answers the last request once the turn has ended. It must not block, because the apply goroutine calls it.
func (x *localParticipant) end(err error) {
	x.mu.Lock()
	if x.ended = true; x.lockTimer != nil {
		x.lockTimer.Stop()
	}
	x.mu.Unlock()
	if x.unregister != nil {
		x.unregister()
	}
	switch err = x.turn.Result(err); {
	case x.batch.TooLong > 0:
		x.reply(append([]byte{byte(wire.TxRefused)}, err.Error()...))
	case errors.Is(err, protocol.ErrBusy):
		x.reply([]byte{byte(wire.TxBusy)})
	case err != nil || x.batch.Cut:
		x.reply([]byte{byte(wire.TxMoved)})
	case x.batch.Err != nil:
		x.reply([]byte{byte(wire.TxFull)})
	case x.batch.Broken && x.batch.Lost:
		x.reply([]byte{byte(wire.TxBroken), 1})
	case x.batch.Broken:
		x.reply([]byte{byte(wire.TxBroken)})
	default:
		if x.replica.HasPrepared(x.id) {
			x.answer[1] = 1
		}
		x.reply(x.answer)
	}
	if len(x.inbox) > 0 {
		(<-x.inbox).reply([]byte{byte(wire.TxMoved)})
	}
	if x.aborted.Err() != nil { // the abort may have arrived before the prepare was applied
		x.replica.Finish(x.id, false)
	}
}

// reply answers the current request, if there is one.
func (x *localParticipant) reply(answer []byte) {
	reply := x.current.reply
	if x.current, x.answer = (pendingRequest{}), nil; reply != nil {
		reply(answer)
	}
}

// enter takes over the run of a waiting participant until leave. It returns false if the run has ended.
func (x *localParticipant) enter(now int64) bool {
	if x.mu.Lock(); x.idle == nil || !x.run.Enter(now) {
		x.mu.Unlock()
		return false
	}
	x.batch.Now = x.run.Now()
	return true
}

func (x *localParticipant) leave() {
	x.run.Leave()
	x.mu.Unlock()
}

// within calls f between enter and leave. Other clients keep reading the partition unless writes is set.
func (x *localParticipant) within(now int64, writes bool, f func(*engine.Tx)) bool {
	if !x.enter(now) {
		return false
	}
	defer x.leave()
	if writes {
		x.run.Resume()
		defer x.run.Pause()
	}
	f(x.idle)
	x.waiters = x.idle.HasWaiters()
	return true
}
