package server

import (
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// A large copied reply holds a turn until it has been sent. See the Replies section of MEMORY.md.

// replyState is a session's state in the queue of replies. The fields that are not atomic belong to its
// current request.
type replyState struct {
	turn     atomic.Pointer[reserve.ReplyTurn] // of the reply that is being built
	expected atomic.Int64                      // size of its recent large replies
	closed   atomic.Bool

	parked       bool // a batch waits in the input buffer
	guessed      bool // the turn is for the size of a batch's keys
	guessedWrong bool // such a batch has had a short reply, and no large reply has followed
}

// expectedDecay is the share by which each request lowers replyState.expected.
const expectedDecay = 8

// setTurn replaces the turn. t may be nil.
func (r *replyState) setTurn(t *reserve.ReplyTurn) {
	if r.turn.Swap(t).Release(); r.closed.Load() {
		t.Release()
	}
}

// recipient is a session as a command.Recipient.
type recipient struct{ *session }

// ExpectReply takes a turn in advance for a client whose replies have been large, which saves a round trip.
func (s recipient) ExpectReply() (allowance int64) {
	if s.reply.guessed { // it has its turn
		return 0
	}
	pool, expected := s.srv.ks.Reservations(), s.reply.expected.Load()
	if allowance = pool.ReplyAllowance(); 2*expected <= allowance {
		return allowance
	}
	s.reply.expected.Store(expected - expected/expectedDecay)
	if t := pool.NewReplyTurn(expected); t.TryTake() {
		s.reply.setTurn(t)
		return 2 * expected
	}
	return allowance
}

func (s recipient) RequestReplyTurn(bytes int64, wake func(granted bool)) {
	t := s.srv.ks.Reservations().NewReplyTurn(bytes)
	s.reply.expected.Store(bytes)
	s.reply.setTurn(t)
	if t.Request(wake); s.reply.closed.Load() {
		t.Release()
	} else if !s.srv.runsInline && t.Waiting() { // a waiting request is not work in flight
		s.conn.Post(func(*network.Conn) {
			if t.Waiting() {
				s.releaseTurn()
			}
		})
	}
}

// needsReplyTurn reports whether a large reply must not be built now.
func (s *session) needsReplyTurn() bool {
	return s.srv.ks.Reservations().RepliesFull() && s.reply.turn.Load() == nil
}

// limitReply sets the allowance of a call that runs immediately.
func (s *session) limitReply(a *command.Attempt) {
	if a.Allowance = 0; s.needsReplyTurn() && a.Recipient != nil {
		a.Allowance = reserve.ShortReply
	}
}

// turnFor takes a turn for the replies after mark, or returns nil if they need none.
func (s *session) turnFor(out *protocol.Writer, mark int) *reserve.ReplyTurn {
	size := int64(out.CopiedSince(mark))
	if size <= reserve.ShortReply || s.srv.ks.MaxMemory() == 0 {
		return nil
	}
	s.reply.expected.Store(size)
	t := s.srv.ks.Reservations().NewReplyTurn(size)
	t.Take()
	return t
}

// countReply counts a worker's reply before it reaches the connection.
func (w *workerCall) countReply() {
	if t := w.session.turnFor(&w.out, 0); t != nil {
		w.session.reply.setTurn(t)
	}
}

// handOverReplies gives the connection a turn for the replies after mark, and ends the turn of an answered request.
func (s *session) handOverReplies(out *protocol.Writer, mark int) {
	var sending *reserve.ReplyTurn
	if out.Len() > reserve.ShortReply {
		if sending = s.turnFor(out, mark); sending != nil {
			out.OnSent(sending.Release)
		}
	}
	if r := &s.reply; (sending != nil || r.turn.Load() != nil) && s.pending.Load() == nil && !r.parked && s.turn.queuedAt == 0 {
		r.guessed, r.guessedWrong = false, sending == nil && (r.guessed || r.guessedWrong)
		r.setTurn(nil)
	}
}

// storedSize returns the size of this node's values of the keys, which must be locked.
func storedSize(db *store.DB, keys [][]byte) (bytes int64) {
	for _, key := range keys {
		if v, found := db.Peek(key); found {
			bytes += v.Size()
		}
	}
	return bytes
}

// guessReply returns the turn that a batch needs in advance if its keys have the given size, or 0.
func (s *session) guessReply(bytes int64) int64 {
	if bytes <= s.srv.ks.Reservations().ReplyAllowance() || s.reply.guessedWrong {
		return 0
	}
	s.reply.guessed = true
	return bytes
}

// checkReplyTurn parks a batch that reads large keys until it has a turn, because it may be impossible to defer
// once it has started. A cluster starts many batches before the first one replies, so it checks even if no lane is full.
func (s *session) checkReplyTurn(l *execContext, cmd *command.Command, args [][]byte) error {
	standalone := s.srv.runsInline
	if standalone && !s.needsReplyTurn() || s.reply.turn.Load() != nil || l.pipeline != nil || s.srv.ks.MaxMemory() == 0 {
		return nil
	}
	var keys [][]byte
	for _, q := range s.callsOf(cmd, args) {
		if len(keys) < mostInspected && (q.cmd.Is(command.Read) || runsScript(q.cmd)) {
			keys = q.cmd.KeysOf(q.args, keys)
		}
	}
	var bytes int64
	for i := range min(len(keys), mostInspected) {
		db, key := l.call.DB, keys[i:i+1]
		if !standalone {
			db.LockKeys(key)
		} else if !db.TryLockKeys(key) { // a script may hold the stripe for long
			continue
		}
		db.Begin(l.call.Now, false)
		bytes += storedSize(db, key)
		db.Unlock()
	}
	if s.guessReply(bytes) == 0 {
		return nil
	}
	s.reply.parked = true
	s.conn.Park()
	recipient{s}.RequestReplyTurn(bytes, func(bool) { s.conn.Wake() })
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
	if !s.needsReplyTurn() || s.execTx != nil || !s.onWorker() {
		return false
	}
	w := s.pending.Load().work.(*workerCall)
	if w.script != nil {
		w.deferred = s.guessReply(storedSize(h.call.DB, h.keys))
	}
	return w.deferred > 0
}

// performInTurn is perform for a command that may have to wait for a reply turn.
func (w *workerCall) performInTurn() {
	defer w.countReply()
	if w.deferred == 0 {
		w.perform()
	}
	s, c := w.session, &w.exec.call
	if w.deferred == 0 || !c.Budget.Own.AwaitReplyTurn(w.deferred) {
		return
	}
	if w.deferred = 0; w.script != nil {
		w.script.from, w.script.locks = nil, s.srv.scripts.Reserve(scriptClient{s}, c.Cmd, c.Args)
	}
	c.Now = s.srv.clock.Millis()
	w.perform()
}
