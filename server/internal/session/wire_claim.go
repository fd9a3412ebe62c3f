package session

import (
	"cmp"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/stats"
)

// The session reports facts to its claim, and parks when the claim says so. Package claim has the rules.

// claimSession implements claim.Session.
type claimSession struct{ s *session }

func (c claimSession) Blocking() bool  { return c.s.blockedIn() != nil }
func (c claimSession) Dismissed() bool { return c.s.is(dismissed) }
func (c claimSession) LeaveThrottle()  { c.s.releaseTurn() }

func (c claimSession) DeclaresKeys(script request.Call) bool {
	traits, _ := c.s.batch.TraitsOf(script)
	return traits.Declared
}

var claimWaits = [...]waitReason{claim.Buffers: forBuffers, claim.Memory: forMemory, claim.ReplyTurn: forReply}

// awaitClaim returns errWait if the request cannot continue, and parks the session with the wait's ticket. Without a
// ticket, submit parks it until the earlier commands are answered.
func (s *session) awaitClaim(w claim.Wait) error {
	if w == (claim.Wait{}) {
		return nil
	}
	if w.Ticket != nil {
		s.park(claimWaits[w.For], w.Ticket, stats.Nanotime())
	}
	return errWait
}

// incoming returns the facts of a request that is arriving. cmd may be nil.
func (s *session) incoming(cmd *command.Command, size int64) claim.Incoming {
	return claim.Incoming{
		Cmd: cmd, DB: s.caller.DB(), Size: size, Queued: s.batch.Transaction().Bytes(),
		InMulti: s.batch.InMulti(), Authenticated: s.is(authenticated), NoEvict: s.settings.NoEvict(),
	}
}

// checkBatchMemory parks a standalone session until its batch has memory, and sends a large batch to a worker.
func (s *session) checkBatchMemory(l *execContext, cmd *command.Command, args [][]byte) error {
	var results int64
	tx := s.batch.Transaction()
	if s.batch.InMulti() && s.srv.locals[cmd.ID()].exec {
		results = tx.ExpectResults(s.srv.mode.forecast(s, &l.call).Bytes)
	}

	if wait, large := s.claim.Start(s.batch.CallsOf(new([1]request.Call), cmd, args), results, tx.Bytes()); large {
		return cmp.Or(s.awaitClaim(wait), errWorker)
	}
	return nil
}

// checkReplyTurn parks a request that is likely to have a large reply until it has a turn, unless a leader can defer it.
func (s *session) checkReplyTurn(l *execContext, cmd *command.Command, args [][]byte) error {
	behind := l.begun != nil
	switch {
	case l.pipeline != nil || !s.claim.Guesses(cmd, behind):
		return nil
	case s.srv.runsInline: // there is no leader
	case s.batch.InMulti() && claim.DefersTransaction(len(s.batch.Transaction().Guards())),
		!s.batch.InMulti() && (cmd.Is(command.Blocking) || !s.spans(cmd, args)):
		return nil
	}
	return s.awaitClaim(s.claim.GuessReply(&l.call.Call, s.batch.CallsOf(new([1]request.Call), cmd, args), behind))
}

// startBatch waits for the memory of a batch in a cluster.
func (w *workerCall) startBatch() {
	s, c := w.session, &w.exec.call
	buffered := int64(request.Size(c.Args)) + s.batch.Transaction().Bytes()
	s.claim.StartOnWorker(&c.Budget.Own, s.batch.CallsOf(new([1]request.Call), c.Cmd, c.Args), buffered, s.caller.Forwarded())
}

// retryWithMemory continues a call that has unwound on a standalone node. A loop leaves that to a worker.
func (l *execContext) retryWithMemory(s *session) {
	c, run := &l.call, s.srv.log.Propose
	c.Later = !s.onWorker()
	if c.Later {
		return
	}
	if !c.Cmd.Is(command.Write) { // the first attempt has counted the hits and misses
		run = s.srv.log.Read
		defer c.DB.MuteLookups(c.DB.MuteLookups(true))
	}

	for c.Budget.Own.Unwound() && s.claim.Grow(&c.Budget) {
		c.Now = s.srv.clock.Millis()
		run(c)
	}
}

// performInTurn is perform for a command that may have to wait for a reply turn.
func (w *workerCall) performInTurn() {
	defer w.claim.CountReply(&w.out)
	if !w.claim.Deferred() {
		w.perform() // it may defer the command
	}

	s, c := w.session, &w.exec.call
	if !w.claim.Deferred() || !w.claim.AwaitTurn(&c.Budget.Own) {
		return
	}

	if w.script != nil {
		w.script.from, w.script.locks = nil, s.srv.scripts.Reserve(scriptClient{s}, c.Cmd, c.Args)
	}
	c.Now = s.srv.clock.Millis()
	w.perform()
}

// dispatched ends the claim of a request that has been answered. Otherwise pending.finish does.
func (s *session) dispatched(l *execContext) {
	if s.claim.Held() && l.begun == nil && s.wait.call.Load() == nil && !s.batch.InMulti() {
		s.claim.Finish()
	}
}
