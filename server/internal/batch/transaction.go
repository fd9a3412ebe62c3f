package batch

import (
	"bytes"
	"sync/atomic"
	"unsafe"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
)

// Transaction is what WATCH and MULTI have gathered. It belongs to whoever takes
// it out of the Runner: EXEC, which may be on a worker, or the end.
//
// Its methods that only read accept a nil receiver.
type Transaction struct {
	guards    []engine.Guard
	known     map[watched]struct{} // guards, once there are many: a client may watch a million
	lent      bool                 // the guards belong to a session of another node, which releases them
	queue     []request.Call
	long      []Buffers // that arguments in the queue are of
	copies    request.Copies
	failed    bool          // a command was refused when it was to be queued
	unguarded bool          // a WATCH has failed, so EXEC must abort
	flags     command.Flags // that any in the queue has
	lacks     command.Flags // that any in the queue has not
	bytes     atomic.Int64  // of the queue and the guards, as charged
	n         atomic.Int32  // len(queue); -1 before MULTI

	selected int32 // 1 + the database that the last queued SELECT chooses, or 0

	results int64 // the forecast for which EXEC has reserved memory

	pubSubLast bool // its pub/sub commands run on this node after the commit; see mixesPubSub
}

// Buffers hold the long arguments of a queued command outside the Go heap.
type Buffers interface{ Release() }

// watched is a guard's key.
type watched struct {
	db  int
	key string
}

// fewGuards are looked through one by one.
const fewGuards = 16

// Calls returns the commands that EXEC would run.
func (tx *Transaction) Calls() []request.Call {
	if tx == nil || tx.failed {
		return nil
	}
	return tx.queue
}

// Guards returns the guards of the watched keys.
func (tx *Transaction) Guards() []engine.Guard {
	if tx == nil {
		return nil
	}
	return tx.guards
}

// Flags returns the flags that any queued command has, and those that any lacks.
func (tx *Transaction) Flags() (has, lacks command.Flags) {
	if tx == nil {
		return 0, 0
	}
	return tx.flags, tx.lacks
}

// Bytes returns the size of the queue and the guards. Any goroutine may call it.
func (tx *Transaction) Bytes() int64 {
	if tx == nil {
		return 0
	}
	return tx.bytes.Load()
}

// Plain reports whether the queue can run without the checks of Runner.Exec, and has no long arguments.
func (tx *Transaction) Plain() bool {
	return tx != nil && !tx.failed && !tx.unguarded && len(tx.guards) == 0 && tx.long == nil
}

// ExpectResults records a forecast of the size of the results, and returns the largest one so far.
func (tx *Transaction) ExpectResults(bytes int64) int64 {
	tx.results = max(tx.results, bytes)
	return tx.results
}

// Transaction returns what WATCH and MULTI have gathered, or nil. Any goroutine may call it.
func (r *Runner) Transaction() *Transaction { return r.tx.Load() }

// InMulti tells whether commands are queued. Any goroutine may call it.
func (r *Runner) InMulti() bool {
	tx := r.tx.Load()
	return tx != nil && tx.n.Load() >= 0
}

// QueueLen returns the number of commands that MULTI has queued, or -1 outside a transaction. Any goroutine may call it.
func (r *Runner) QueueLen() int {
	n := r.execLen.Load() - 1
	if tx := r.tx.Load(); tx != nil {
		n = tx.n.Load()
	}
	return int(n)
}

// transaction returns the Runner's, made if there is none.
func (r *Runner) transaction() *Transaction {
	tx := r.tx.Load()
	if tx == nil {
		tx = new(Transaction)
		tx.n.Store(-1)
		r.tx.Store(tx)
	}
	return tx
}

// Multi begins to queue commands.
func (r *Runner) Multi() { r.transaction().n.Store(0) }

// Queue keeps a command, which has the given flags, until EXEC. It returns the memory that the command takes.
// The arguments are copied if long is nil. Otherwise the transaction releases long.
func (r *Runner) Queue(q request.Call, flags command.Flags, long Buffers) (size int64) {
	tx := r.tx.Load()
	if db, ok := r.selects(q); ok {
		tx.selected = int32(db) + 1
	}

	switch {
	case long != nil:
		tx.long = append(tx.long, long)
	case claim.LargeQueue(tx.bytes.Load()): // EXEC leaves a large queue to the collector, command by command
		q.Args = request.CopyArgs(q.Args)
	default:
		q.Args = tx.copies.Add(q.Cmd, q.Args)
	}
	size = int64(unsafe.Sizeof(q))
	for _, a := range q.Args {
		size += int64(len(a)) + int64(unsafe.Sizeof(a))
	}
	tx.queue, tx.flags, tx.lacks = append(tx.queue, q), tx.flags|flags, tx.lacks|^flags
	if r.session.MayRunLong(q.Cmd, q.Args) {
		tx.flags |= command.Unbounded
	}
	tx.n.Store(int32(len(tx.queue)))
	tx.bytes.Add(size)
	r.srv.o.Node.ChargeQueue(size)
	return size
}

// Fail makes the next EXEC fail after a command was refused. Outside MULTI, that command is a WATCH, and EXEC
// replies as if a key had changed.
func (r *Runner) Fail() {
	if r.InMulti() {
		r.tx.Load().failed = true
	} else {
		r.transaction().unguarded = true
	}
}

// Watch guards the keys of a call of WATCH. admit may refuse the size that the transaction would have with one more.
func (r *Runner) Watch(c *engine.Call, admit func(bytes int64) error) error {
	tx := r.transaction()
	for _, key := range c.Args[1:] {
		if tx.guarded(c.DB.Index(), key) {
			continue
		}
		size := int64(unsafe.Sizeof(engine.Guard{})) + 2*int64(len(key))
		tracking := engine.GuardCost * int64(len(tx.guards)+1)
		if err := admit(tx.bytes.Load() + size + tracking); err != nil {
			tx.failed = true // a pipelined EXEC must not run without this guard
			return err
		}
		g, err := r.srv.o.Log.Watch(c.DB, c.Now, key)
		if err != nil {
			tx.unguarded = true
			return err
		}
		tx.guard(g)
		tx.bytes.Add(size)
		r.srv.o.Node.ChargeQueue(size)
	}
	return nil
}

func (tx *Transaction) guard(g engine.Guard) {
	tx.guards = append(tx.guards, g)
	switch n := len(tx.guards); {
	case n == fewGuards:
		tx.known = make(map[watched]struct{})
		for _, g := range tx.guards {
			tx.known[watched{g.DB, string(g.Key)}] = struct{}{}
		}
	case n > fewGuards:
		tx.known[watched{g.DB, string(g.Key)}] = struct{}{}
	}
}

func (tx *Transaction) guarded(db int, key []byte) bool {
	if tx.known != nil {
		_, there := tx.known[watched{db, string(key)}]
		return there
	}
	for i := range tx.guards {
		if g := &tx.guards[i]; g.DB == db && bytes.Equal(g.Key, key) {
			return true
		}
	}
	return false
}

// Take removes the transaction from the Runner, and moves the buffers of its arguments to copies.
// The caller must pass the result to Drop.
func (r *Runner) Take(copies *request.Copies) *Transaction {
	tx := r.tx.Swap(nil)
	*copies, tx.copies = append(*copies, tx.copies...), nil
	return tx
}

// Discard ends the transaction, and stops watching all keys.
func (r *Runner) Discard() { r.Drop(r.tx.Swap(nil)) }

// Drop releases the guards and the memory of a transaction that was taken out of the Runner. tx may be nil.
func (r *Runner) Drop(tx *Transaction) {
	if tx != nil {
		if !tx.lent {
			r.srv.o.Log.Unwatch(tx.guards)
		}
		for _, long := range tx.long {
			long.Release()
		}
		tx.copies.Detach() // a worker or the cluster may still read the queue
		r.srv.o.Node.ChargeQueue(-tx.bytes.Load())
	}
}

// detachArguments copies the queue's arguments to the Go heap, and releases the buffers that held them.
func (tx *Transaction) detachArguments() {
	for i, q := range tx.queue {
		tx.queue[i].Args = request.CopyArgs(q.Args)
	}
	for _, long := range tx.long {
		long.Release()
	}
	tx.long = nil
}

// PlainCalls is the arguments of a queue whose commands touch nothing but keys, and may all run; nil: it
// has others.
func (r *Runner) PlainCalls(queue []request.Call) (calls [][][]byte) {
	for _, q := range queue {
		if r.srv.isLocal(q.Cmd) || !r.caller.may(r.caller.DB(), q.Cmd, q.Args) || r.CheckOneSlot(q.Cmd, q.Args) != nil {
			return nil
		}
		rules := r.caller.Identity().User.Rules()
		if q.Cmd.Is(command.EmptiesSelected) && rules.FlushesOnlyCaches(r.caller.DB(), q.Cmd, q.Args) || rules.OnlyProtects(q.Cmd, q.Args) {
			return nil // EXEC must check the database or the rule again
		}
		calls = append(calls, q.Args)
	}
	return calls
}
