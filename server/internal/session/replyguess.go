package session

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/claim"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/stats"
)

// A request that cannot be deferred once it has started takes its reply turn in advance, for a guessed size.

// guessUnknown guesses a reply from the recent replies of this session and of others.
func (s *session) guessUnknown() int64 {
	return max(claim.UnknownReply, s.reply.expected.Load(), s.srv.ks.Reservations().LatestReply())
}

// guessScript guesses the reply of a script whose keys have the given size. Most scripts return little of their keys,
// so on a standalone node a wrong guess is not repeated. It checks for an unforeseen reply before each script instead.
func (s *session) guessScript(stored int64, declared bool) int64 {
	return claim.ScriptReply(stored, s.guessUnknown(), declared, s.reply.guessedWrong && s.srv.runsInline)
}

// guessCall guesses the reply of one call from this node's data. known is false if the node cannot read that data.
func (s *session) guessCall(l *execContext, q request.Call, negligible int64) (size int64, known bool) {
	if !request.RunsScript(q.Cmd) && !q.Cmd.ReturnsData(q.Args) {
		return 0, true
	}
	db, keys, declared := l.call.DB, q.Cmd.KeysOf(q.Args, nil), true
	if request.RunsScript(q.Cmd) {
		traits, _ := s.batch.TraitsOf(q)
		declared = traits.Declared
	}
	elsewhere := slices.ContainsFunc(keys, func(key []byte) bool { return !s.srv.mode.stores(key) })
	if elsewhere || !db.TryLockKeys(keys) { // a script may hold a stripe for long
		return 0, false
	}
	defer db.Unlock()
	if request.RunsScript(q.Cmd) {
		db.Begin(l.call.Now, false)
		return s.guessScript(command.StoredSize(db, keys), declared), true
	}
	return l.call.ReplySize(q.Cmd, q.Args, keys, negligible), true
}

// guessReply guesses the size of a request's reply.
func (s *session) guessReply(l *execContext, cmd *command.Command, args [][]byte) (size int64) {
	var least int64
	calls := s.callsOf(new([1]request.Call), cmd, args)
	inspected := calls[:min(len(calls), mostInspected)]
	for _, q := range inspected {
		n, known := s.guessCall(l, q, reserve.ShortReply/int64(2*len(calls)))
		if size += n; !known {
			least = max(least, s.guessUnknown())
		}
		if request.RunsScript(q.Cmd) || len(calls) > 1 && q.Cmd.ReturnsData(q.Args) { // it may read its own writes
			least = max(least, s.srv.ks.Reservations().UnforeseenReply())
		}
	}
	return max(size*int64(len(calls))/int64(max(len(inspected), 1)), least)
}

// needsGuess reports whether a request takes its turn in advance. A cluster starts many requests before the first
// one replies, so it guesses even if no lane is full, but only for the requests that their leader cannot defer.
func (s *session) needsGuess(cmd *command.Command, args [][]byte) bool {
	switch {
	case s.srv.runsInline: // a lease shares its value
		return s.srv.ks.Reservations().RepliesFull() && cmd.Quick == nil
	case s.batch.InMulti():
		return len(s.batch.Transaction().Guards()) > 0
	}
	return !cmd.Is(command.Blocking) && s.spans(cmd, args)
}

// checkReplyTurn parks a request that is likely to have a large reply until it has a turn.
func (s *session) checkReplyTurn(l *execContext, cmd *command.Command, args [][]byte) error {
	r, pool := &s.reply, s.srv.ks.Reservations()
	hasTurn := r.turn.Load() != nil && l.begun == nil
	if s.srv.ks.MaxMemory() == 0 || hasTurn || l.pipeline != nil || !s.needsGuess(cmd, args) { // a leader defers a pipeline
		return nil
	}
	size := s.guessReply(l, cmd, args)
	if size <= reserve.ShortReply || size <= pool.ReplyAllowance() {
		r.bypassed.Store(pool.RepliesFull())
		return nil
	}
	if l.begun == nil { // otherwise it is checked again after the earlier commands, which own the session's turn
		if r.guess = size; s.tryReplyTurn(size) {
			return nil
		}
		s.park(forReply, s.requestReplyTurn(size, func(bool) { s.conn.Wake() }), stats.Nanotime())
	}
	return errWait
}

// postponeScript is checkReplyTurn for a standalone script on a worker, which may have waited for its stripes behind
// many others. If it returns true, the script must not start.
func (s *session) postponeScript(eval *engine.Call, keys [][]byte, declared bool) bool {
	w := s.wait.call.Load().worker()
	if !s.needsReplyTurn() || w.script == nil {
		return false
	}
	pool := s.srv.ks.Reservations()
	size := max(s.guessScript(command.StoredSize(eval.DB, keys), declared), pool.UnforeseenReply())
	if size > pool.ReplyAllowance() {
		w.deferred, s.reply.guess = size, size
	}
	s.reply.bypassed.Store(w.deferred == 0)
	return w.deferred > 0
}
