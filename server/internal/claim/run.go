package claim

import (
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// Start reserves the copies of a standalone transaction or script, and results of the given size. It cannot wait on
// its worker, because other clients are locked out of its stripes by then. A batch that has reserved memory is large,
// and must not run on an event loop.
func (c *Claim) Start(calls []request.Call, results, queued int64) (w Wait, large bool) {
	bytes := c.node.batchBytes(calls, results)
	if bytes == 0 {
		return Wait{}, false
	}

	w = c.request(reserve.Need{Bytes: bytes, Deadline: reserve.Deadline(bytes), Exact: true, Expedited: results > 0}, queued)
	if w.Ticket == nil {
		c.reservation.Spend(results)
	}
	return w, true
}

// StartOnWorker is Start in a cluster, where it blocks. The caller must hold no lock. buffered is the memory of the
// batch's arguments. A forwarded batch is expedited, because it already has a turn on its client's node.
func (c *Claim) StartOnWorker(a *command.Attempt, calls []request.Call, buffered int64, forwarded bool) {
	if bytes := c.node.batchBytes(calls, 0); bytes > 0 {
		need := reserve.Need{Bytes: bytes, Buffered: buffered, Deadline: reserve.Deadline(bytes), Exact: true, Expedited: forwarded, Patient: !forwarded}
		a.Blocked(func() { c.reservation.Acquire(need) })
	}
}

// Lend lets an attempt grow the reservation.
func (c *Claim) Lend(a *command.Attempt) { a.Reservation = &c.reservation }

// Limit sets the allowance of a call that runs immediately. It is unlimited unless a lane of replies is full.
func (c *Claim) Limit(a *command.Attempt) {
	a.Allowance = 0
	if c.needsTurn() && a.Deferrable() {
		a.Allowance = reserve.ShortReply
	}
}

// Grow waits for the memory or the reply turn for which a standalone command has unwound. It returns false if the
// client has disconnected. The caller must hold no lock.
func (c *Claim) Grow(b *command.Budget) bool {
	a := &b.Own
	if a.Deferred() > 0 {
		b.Held = 0 // the reply was only measured
		return a.AwaitReplyTurn(a.Deferred())
	}

	// A lane may have filled up during the wait.
	a.Regrow(true)
	c.Limit(a)
	return true
}

// Blocked implements command.Claim for a request that occupies no worker.
func (c *Claim) Blocked(wait func()) { wait() }

// Worker is a Claim while one command runs on a worker. It is separate so that idle sessions stay small.
type Worker struct {
	*Claim
	workers  *engine.Workers
	deferred int64 // size of the reply for which the command needs a turn before it runs
}

// Bind makes the attempt free its place among the workers whenever it waits.
func (w *Worker) Bind(a *command.Attempt, workers *engine.Workers) { w.workers, a.Claim = workers, w }

// Blocked implements command.Claim.
func (w *Worker) Blocked(wait func()) { w.workers.Blocked(wait) }

// Defer records that the command needs a turn for a reply of the given size. It needs none if that is 0.
func (w *Worker) Defer(bytes int64) { w.deferred = bytes }

// Deferred reports whether the command must call AwaitTurn before it runs.
func (w *Worker) Deferred() bool { return w.deferred > 0 }

// AwaitTurn waits for the turn of a deferred command. It returns false if the client has disconnected.
func (w *Worker) AwaitTurn(a *command.Attempt) bool {
	bytes := w.deferred
	w.deferred = 0
	return a.AwaitReplyTurn(bytes)
}

// CountReply takes a turn for the command's reply, which uses memory before it reaches the connection.
func (w *Worker) CountReply(out *protocol.Writer) {
	if t := w.turnFor(out, 0); t != nil {
		w.setTurn(t)
	}
}

// batchBytes returns the reservation of a transaction or script with results of the given size.
func (n *Node) batchBytes(calls []request.Call, results int64) int64 {
	var size, copies int64
	maxMemory := n.Keyspace.MaxMemory()
	for _, q := range calls {
		bytes := int64(request.Size(q.Args))
		size, copies = size+bytes, copies+reserve.Estimate(bytes, n.batchRoute(q, bytes), maxMemory)
	}
	return batchBytes(size, copies, results, maxMemory, n.clustered())
}

// batchRoute returns the temporary copies of a script or a queued command whose arguments have the given size.
func (n *Node) batchRoute(q request.Call, size int64) (route reserve.Route) {
	script := q.Cmd.Group == "scripting"
	switch {
	case n.clustered() && (script || size >= store.LongString): // others were copied when they were queued
		return reserve.Logged | reserve.Detached
	case n.clustered():
		return reserve.Logged
	case q.Cmd.Is(command.Write) || script && !q.Cmd.Is(command.Read):
		route = n.writeRoute(0, q.Args)
	}

	// A library with variables could keep the arguments of its function.
	if strings.HasPrefix(q.Cmd.Name, "FCALL") {
		if f := n.Scripts.Function(q.Args[1]); f != nil && f.Stateful() {
			route |= reserve.Detached
		}
	}
	return route
}
