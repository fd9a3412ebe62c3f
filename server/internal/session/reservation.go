package session

import (
	"bytes"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/stats"
)

// A session has one reservation, which belongs to its current request from the first byte to the reply.
// This file reserves the copies of the arguments. command.Attempt adds the memory that the request uses
// while it runs.

const (
	// uploadWait replaces the usual deadline while many requests wait in their sockets, because all would continue together.
	uploadWait = 30 * time.Second
)

// reserve resizes the reservation for a request of the given size. If it returns false, the session is parked
// until the memory is available. The request stays in the socket, where TCP slows its client down.
func (s *session) reserve(bytes, size int64) bool {
	return s.request(reserve.Need{Bytes: bytes, Peak: size, Deadline: reserve.Deadline(bytes)})
}

func (s *session) request(need reserve.Need) (granted bool) {
	need.Patient, need.Buffered = true, s.requestBytes()
	if !s.caller.Reservation().Waiting() && s.caller.Reservation().Request(need, s.memoryGranted) {
		return true
	}
	s.park(forMemory, admit.NewTicket(s.wake), stats.Nanotime())
	return false
}

// memoryGranted grants the ticket of request, which is allocated only if the request has to wait.
func (s *session) memoryGranted() {
	s.conn.Post(func(*network.Conn) {
		if s.wait.reason() == forMemory && !s.caller.Reservation().Waiting() {
			s.wait.ticket.Grant()
		}
	})
}

// mayReceive reports whether the session may read the rest of the incomplete request in text.
func (s *session) mayReceive(l *execContext, text []byte) bool {
	limit := s.srv.ks.MaxMemory()
	size, received := int64(s.parser.Need()), int64(len(text))
	pressed := s.conn.Unread() && s.srv.net.InputPressed()
	size = claim.LikelySize(claim.Incoming{Size: size, InMulti: s.batch.InMulti()}, received, s.projectedSize(text), pressed)
	if l.begun == nil && (s.batch.InMulti() || !s.caller.Reservation().Held()) && s.awaitsBuffers(s.conn.AdmitCommand(size, received)) {
		return false
	}
	if size <= claim.LargeRequest || limit == 0 || !s.is(authenticated) {
		return true
	}
	if l.begun != nil {
		return false // submit parks the session until the earlier commands are answered
	}
	if pressed && !s.caller.Reservation().Held() {
		return s.request(reserve.Need{Peak: size, Deadline: time.Now().Add(uploadWait)})
	}
	route := reserve.Appended
	if received >= reserve.Slack && !s.srv.log.MayBlock() && !s.batch.InMulti() && s.beginsWrite(text) {
		route |= s.srv.mode.writeRoute(nil) // in a cluster, the leader admits these copies
	}
	return s.reserve(reserve.Estimate(received-received%reserve.Slack, route, limit), size)
}

// beginsWrite reports whether the incomplete request in text is a write command.
func (s *session) beginsWrite(text []byte) bool {
	cmd := s.incompleteCommand(text)
	return cmd != nil && cmd.Is(command.Write)
}

// incompleteCommand returns the command of the incomplete request in text, or nil.
func (s *session) incompleteCommand(text []byte) *command.Command {
	const nameLine, longestStart = 2, 64 // the name follows the argument count and its own length
	lines := bytes.Split(text[:min(len(text), longestStart)], []byte("\r\n"))
	if len(lines) <= nameLine {
		return nil
	}
	cmd, _ := s.srv.table.Resolve(lines[nameLine:][:1]) // the arguments are checked at the end
	return cmd
}

// reserveLong reserves the copies of a long command while it arrives. Its own buffers are charged to the client.
func (s *session) reserveLong(long *longCommand) {
	size, limit := int64(long.omitted), s.srv.ks.MaxMemory()
	if long.refusal != nil || long.missing == 0 || size < reserve.Slack || limit == 0 || !s.admitLong(long) {
		return
	}
	in := claim.Incoming{Cmd: long.cmd, Size: size, InMulti: s.batch.InMulti()}
	s.reserve(claim.LongBytes(in, long.route, long.buffered, limit), size)
}

// reserveQueue pauses a transaction whose queue grows faster than the node evicts.
func (s *session) reserveQueue(before, after int64) {
	if before/claim.QueueStep != after/claim.QueueStep {
		s.caller.Reservation().Spend(s.caller.Reservation().Size())
		s.reserve(claim.QueueStep, after)
	}
}

// batchNeed returns the memory for the copies of a transaction's or script's arguments, and for results of the
// given size. Its Bytes are 0 if the batch is too small to wait.
func (s *session) batchNeed(cmd *command.Command, args [][]byte, results int64) reserve.Need {
	calls, limit := s.callsOf(new([1]request.Call), cmd, args), s.srv.ks.MaxMemory()
	var size, copies int64
	for _, q := range calls {
		n := int64(request.Size(q.Args))
		size, copies = size+n, copies+reserve.Estimate(n, s.srv.mode.batchRoute(q), limit)
	}
	bytes := claim.BatchBytes(size, copies, results, limit, s.srv.clustered)
	if bytes == 0 {
		return reserve.Need{}
	}
	return reserve.Need{Bytes: bytes, Deadline: reserve.Deadline(bytes), Exact: true, Expedited: s.caller.Forwarded() || results > 0}
}

// acquireForBatch waits for the memory of a batch in a cluster. The caller must be a worker that holds no lock.
func (s *session) acquireForBatch(c *engine.Call) {
	if need := s.batchNeed(c.Cmd, c.Args, 0); need.Bytes > 0 {
		need.Patient, need.Buffered = !s.caller.Forwarded(), int64(request.Size(c.Args))+s.batch.Transaction().Bytes()
		c.Budget.Own.Blocked(func() { s.caller.Reservation().Acquire(need) })
	}
}

// checkBatchMemory parks a standalone session until its batch has memory. The batch cannot wait on its worker,
// because other clients are locked out of its stripes by then.
func (s *session) checkBatchMemory(l *execContext, cmd *command.Command, args [][]byte) error {
	var results int64
	if tx := s.batch.Transaction(); s.batch.InMulti() && s.srv.locals[cmd.ID()].exec {
		results = tx.ExpectResults(s.srv.mode.forecast(s, &l.call).Bytes)
	}
	need := s.batchNeed(cmd, args, results)
	if need.Bytes == 0 {
		return nil
	}
	if !s.request(need) {
		return errWait
	}
	s.caller.Reservation().Spend(results)
	return errWorker
}

// callsOf returns the queue if cmd is an EXEC. Otherwise it returns the command itself, in room, so that it allocates nothing.
func (s *session) callsOf(room *[1]request.Call, cmd *command.Command, args [][]byte) []request.Call {
	if s.srv.locals[cmd.ID()].exec && s.batch.InMulti() {
		return s.batch.Transaction().Calls()
	}
	room[0] = request.Call{Cmd: cmd, Args: args}
	return room[:]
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
		if a.Deferred() == 0 {
			a.AcquirePatiently()
			s.limitReply(a)
		} else if c.Budget.Held = 0; !a.AwaitReplyTurn(a.Deferred()) {
			return
		}
		c.Now = s.srv.clock.Millis()
	}
}

// dispatched releases the reservation if the request has been answered. Otherwise pending.finish does.
func (s *session) dispatched(l *execContext) {
	if s.caller.Reservation().Held() && l.begun == nil && s.wait.call.Load() == nil && !s.batch.InMulti() {
		s.caller.Reservation().Release()
	}
}
