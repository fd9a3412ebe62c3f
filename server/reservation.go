package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
)

// A session has one reservation, which belongs to its current request from the first byte to the reply.
// This file reserves the copies of the arguments. command.Attempt adds the memory that the request uses
// while it runs.

const (
	// largeRequest is the size above which a request waits for its turn before the rest of it is read.
	largeRequest = 64 << 10
	// reserveAhead limits a reservation to a multiple of the bytes received, because announcing a length is free.
	reserveAhead = 16
	// queueStep is how far the queue of a transaction may grow ahead of eviction.
	queueStep = 256 << 10
)

// reserve resizes the reservation for a request of the given size. If it returns false, the session is parked
// until the memory is available. The request stays in the socket, where TCP slows its client down.
func (s *session) reserve(bytes, size int64) bool {
	if !s.reservation.Waiting() && s.reservation.Request(reserve.Need{Bytes: bytes, Peak: size, Deadline: reserve.Deadline(bytes)}, s.conn.Wake) {
		return true
	}
	s.conn.Park()
	return false
}

// mayReceive reports whether the session may read the rest of the incomplete request in text.
func (s *session) mayReceive(l *execContext, text []byte) bool {
	limit := s.srv.ks.MaxMemory()
	if s.parser.Need() <= largeRequest || limit == 0 || !s.is(authenticated) {
		return true
	}
	if l.begun != nil {
		return false // submit parks the session until the earlier commands are answered
	}
	size, received := int64(s.parser.Need()), int64(len(text))
	if len(text) > largeRequest {
		size = max(size, s.projectedSize(text))
	}
	return s.reserve(reserve.Estimate(received-received%reserve.Slack, reserve.Appended, limit), size)
}

// reserveLong reserves the copies of a long command while it arrives. Its own buffers are charged to the client.
func (s *session) reserveLong(long *longCommand) {
	size, limit := int64(long.omitted), s.srv.ks.MaxMemory()
	if long.refusal != nil || long.missing == 0 || size < reserve.Slack || limit == 0 || !s.admitLong(long) {
		return
	}
	total := size + reserve.Estimate(size, long.route, limit)
	if s.inMulti() || !long.cmd.Is(command.DenyOOM) { // the copies are reserved when it runs, if it ever does
		total = size
	}
	s.reserve(max(min(total, reserveAhead*long.buffered)-long.buffered, 0), size)
}

// reserveQueue pauses a transaction whose queue grows faster than the node evicts.
func (s *session) reserveQueue(before, after int64) {
	if before/queueStep != after/queueStep {
		s.reservation.Spend(s.reservation.Size())
		s.reserve(queueStep, after)
	}
}

// acquireForBatch waits for the copies of the arguments of a transaction or script, and for its large results.
// The caller must be a worker that holds no lock.
func (s *session) acquireForBatch(c *engine.Call) {
	calls, limit := s.callsOf(c.Cmd, c.Args), s.srv.ks.MaxMemory()
	var size, copies int64
	for _, q := range calls {
		n := int64(requestSize(q.args))
		size, copies = size+n, copies+reserve.Estimate(n, s.srv.mode.batchRoute(q.cmd, n), limit)
	}
	if size > reserve.Eviction.Of(limit) { // it runs only if the memory is free
		copies = 0
	}
	results := s.srv.mode.forecast(s, c).Bytes
	if copies < reserve.Slack && results == 0 {
		return
	}
	bytes := min(copies, size+reserve.Eviction.Of(limit)) + results
	need := reserve.Need{Bytes: bytes, Deadline: reserve.Deadline(bytes), Exact: true, Expedited: s.remote != nil || results > 0}
	c.Budget.Own.Blocked(func() { s.reservation.Acquire(need) })
	s.reservation.Spend(results)
}

// callsOf returns the queue if cmd is an EXEC, and otherwise the command itself.
func (s *session) callsOf(cmd *command.Command, args [][]byte) []queued {
	if !s.srv.locals[cmd.ID()].exec || !s.inMulti() {
		return []queued{{cmd, args}}
	}
	if tx := s.tx.Load(); !tx.failed {
		return tx.queue
	}
	return nil
}

// newAttempt returns the attempt of a transaction or script. A Redis replica reserves nothing, because its
// master decides what is evicted.
func (s *session) newAttempt(c *engine.Call) command.Attempt {
	if s.srv.isReplica() {
		return command.Attempt{}
	}
	return command.Attempt{Reservation: &s.reservation, Scheduler: c.Budget.Own.Scheduler}
}

// retryWithMemory continues a command that has unwound on a standalone node. A loop leaves that to a worker.
func (s *session) retryWithMemory(c *engine.Call) {
	if c.Later = !s.onWorker(); c.Later {
		return
	}
	run := s.srv.log.Propose
	if !c.Cmd.Is(command.Write) {
		run = s.srv.log.Read
		defer c.DB.MuteLookups(c.DB.MuteLookups(true))
	}
	for a := &c.Budget.Own; a.Unwound(); run(c) {
		bytes, _ := a.Needed()
		a.Acquire(reserve.Deadline(bytes))
	}
}

// dispatched releases the reservation if the request has been answered. Otherwise pending.finish does.
func (s *session) dispatched(l *execContext) {
	if s.reservation.Held() && l.begun == nil && s.pending.Load() == nil && !s.inMulti() {
		s.reservation.Release()
	}
}

// Reservations returns the statistics of the memory that is reserved for requests.
func (srv *Server) Reservations() reserve.Stats { return srv.ks.Reservations().Stats() }
