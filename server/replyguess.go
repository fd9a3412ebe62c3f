package server

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// A request that cannot be deferred once it has started takes its reply turn in advance, for a guessed size.

const (
	// unknownReply is the least guess for keys whose size this node does not know.
	unknownReply = 8 * reserve.ShortReply
	// probeSplits is how often a new session's pipeline is split, which is enough to isolate its first reads.
	probeSplits = 2
)

// storedSize returns the size of this node's values of the keys, which must be locked.
func storedSize(db *store.DB, keys [][]byte) (size int64) {
	for _, key := range keys {
		if v, found := db.Peek(key); found && v.Compressed() {
			size += int64(v.Len())
		} else if found {
			size += v.Size()
		}
	}
	return size
}

// returnsStored reports whether a write can reply with data that stays stored, which many clients can multiply.
func returnsStored(cmd *command.Command, args [][]byte) bool {
	const firstOption = 3
	return cmd.Is(command.Rereads) || len(args) > firstOption && cmd.Name == "SET" &&
		slices.ContainsFunc(args[firstOption:], func(option []byte) bool { return bytes.EqualFold(option, []byte("GET")) })
}

// guessUnknown guesses a reply from the recent replies of this session and of others.
func (s *session) guessUnknown() int64 {
	return max(unknownReply, s.reply.expected.Load(), s.srv.ks.Reservations().LatestReply())
}

// guessReply guesses the size of a request's reply from its keys.
func (s *session) guessReply(l *execContext, cmd *command.Command, args [][]byte) (size int64) {
	var keys [][]byte
	standalone, unknown := s.srv.runsInline, false
	for _, q := range s.callsOf(cmd, args) {
		if len(keys) < mostInspected && (q.cmd.Is(command.Read) || runsScript(q.cmd) || returnsStored(q.cmd, q.args)) {
			keys = q.cmd.KeysOf(q.args, keys)
		}
		if standalone && !unknown && runsScript(q.cmd) {
			traits, _ := s.traitsOf(q)
			unknown = !traits.declared
		}
	}
	for i := range min(len(keys), mostInspected) {
		db, key := l.call.DB, keys[i:i+1]
		if !standalone {
			db.LockKeys(key)
		} else if !db.TryLockKeys(key) { // a script may hold the stripe for long
			unknown = true
			continue
		}
		db.Begin(l.call.Now, false)
		stored := storedSize(db, key)
		db.Unlock()
		size, unknown = size+stored, unknown || stored == 0 && !s.srv.mode.stores(key[0])
	}
	if unknown {
		return max(size, s.guessUnknown())
	}
	return size
}

// checkReplyTurn parks a request that reads large keys until it has a turn. A cluster starts many requests before
// the first one replies, so it checks even if no lane is full.
func (s *session) checkReplyTurn(l *execContext, cmd *command.Command, args [][]byte) error {
	r, pool, limit := &s.reply, s.srv.ks.Reservations(), s.srv.ks.MaxMemory()
	hasTurn := r.turn.Load() != nil && l.begun == nil
	if limit == 0 || s.srv.runsInline && !pool.RepliesFull() || hasTurn || r.guessedWrong || l.pipeline != nil {
		return nil
	}
	size := s.guessReply(l, cmd, args)
	if size <= reserve.ShortReply || size <= pool.ReplyAllowance() {
		return nil
	}
	if l.begun == nil { // otherwise it is checked again after the earlier commands, which own the session's turn
		if r.guess = size; s.tryReplyTurn(size) {
			return nil
		}
		r.parked = true
		s.requestReplyTurn(size, func(bool) { s.conn.Wake() })
	}
	s.conn.Park()
	return errWait
}

// awaitsReplyTurn reports whether a session that checkReplyTurn has parked must stay parked.
func (s *session) awaitsReplyTurn() bool {
	s.reply.parked = s.reply.turn.Load().Waiting()
	return s.reply.parked
}

// postponed is checkReplyTurn for a standalone script on a worker, which may have waited for its stripes behind
// many others. If it returns true, the script must not start.
func (h *scriptHost) postponed() bool {
	s := h.session
	if !s.needsReplyTurn() || s.execTx != nil || !s.onWorker() || s.reply.guessedWrong {
		return false
	}
	w := s.pending.Load().work.(*workerCall)
	if w.script == nil {
		return false
	}
	size := storedSize(h.call.DB, h.keys)
	if !h.declared {
		size = max(size, s.guessUnknown())
	}
	if size > s.srv.ks.Reservations().ReplyAllowance() {
		w.deferred, s.reply.guess = size, size
	}
	return w.deferred > 0
}

// separatesReads reports whether cmd must wait for the calls in f, because a read that shares a log entry with a
// write cannot be deferred. That applies on a full node, until the session's replies have proved to be short.
func (s *session) separatesReads(f *inflight, cmd *command.Command) bool {
	r, expected := &s.reply, s.reply.expected.Load()
	if r.splits == probeSplits && expected <= reserve.ShortReply {
		return false
	}
	mixes := cmd.Is(command.Write) && f.reads > 0 || cmd.Is(command.Read) && f.reads < len(f.calls)
	if !mixes || s.srv.ks.MaxMemory() == 0 || !s.srv.ks.Reservations().NearlyFull() {
		return false
	}
	r.splits = min(r.splits+1, probeSplits)
	r.expected.Store(expected - expected/expectedDecay)
	return true
}
