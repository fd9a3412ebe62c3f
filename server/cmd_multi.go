package server

import (
	"bytes"
	"errors"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/broadcast"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/stats"
)

// multiCommands are those of transactions: commands are queued from MULTI on, and
// EXEC runs them as one batch, if no key that WATCH guards has changed.
func multiCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "DISCARD", Group: "transactions", Since: "2.0.0", Complexity: "O(1)",
			Summary: "Cancels the transaction and stops watching all keys.",
			Flags:   admin.ClientFlags | command.Fast | command.AllowBusy,
		}, run: (*session).discard, atOnce: true},
		{Command: command.Command{
			Name: "EXEC", Group: "transactions", Since: "1.2.0", Complexity: "Depends on commands in the transaction",
			Summary: "Runs the queued commands atomically.",
			Flags:   admin.ClientFlags | command.SkipSlowlog,
		}, run: (*session).exec, atOnce: true, exec: true},
		{Command: command.Command{
			Name: "MULTI", Group: "transactions", Since: "1.2.0", Complexity: "O(1)",
			Summary: "Begins a transaction; later commands are queued until EXEC.",
			Flags:   admin.ClientFlags | command.Fast | command.AllowBusy,
		}, run: (*session).multi, atOnce: true},
		{Command: command.Command{
			Name: "UNWATCH", Group: "transactions", Since: "2.2.0", Complexity: "O(1)",
			Summary: "Stops watching all keys.",
			Flags:   admin.ClientFlags | command.Fast | command.AllowBusy,
		}, run: (*session).unwatch},
		{Command: command.Command{
			Name: "WATCH", Group: "transactions", Since: "2.2.0", Complexity: "O(1) for each key",
			Syntax:  "key [key ...]",
			Summary: "Watches keys, so that the next EXEC aborts if any of them has changed.",
			Flags:   admin.ClientFlags | command.Fast | command.AllowBusy,
			Keys:    []command.KeySpec{{Flags: command.RO, Index: 1, Last: -1, Step: 1}},
		}, run: (*session).watch, atOnce: true},
	}
}

// transaction is what WATCH and MULTI have gathered. It belongs to whoever takes
// it out of the session: EXEC, which may be on a worker, or the end.
type transaction struct {
	guards    []engine.Guard
	known     map[watched]struct{} // guards, once there are many: a client may watch a million
	lent      bool                 // the guards belong to a session of another node, which releases them
	queue     []request.Call
	long      []*longCommand // that arguments in the queue are of
	copies    request.Copies
	failed    bool          // a command was refused when it was to be queued
	unguarded bool          // a WATCH has failed, so EXEC must abort
	flags     command.Flags // that any in the queue has
	lacks     command.Flags // that any in the queue has not
	bytes     atomic.Int64  // of the queue and the guards, as charged
	n         atomic.Int32  // len(queue); -1 before MULTI

	results int64 // the forecast for which EXEC has reserved memory

	pubSubLast bool // its pub/sub commands run on this node after the commit; see mixesPubSub
}

// watched is a guard's key.
type watched struct {
	db  int
	key string
}

// fewGuards are looked through one by one.
const fewGuards = 16

// inMulti tells whether commands are queued.
func (s *session) inMulti() bool {
	tx := s.tx.Load()
	return tx != nil && tx.n.Load() >= 0
}

// transaction returns the session's, made if there is none.
func (s *session) transaction() *transaction {
	tx := s.tx.Load()
	if tx == nil {
		tx = new(transaction)
		tx.n.Store(-1)
		s.tx.Store(tx)
	}
	return tx
}

// dropTransaction drops a transaction. Taking it out of the session first makes it the
// caller's.
func (srv *Server) dropTransaction(tx *transaction) {
	if tx != nil {
		if !tx.lent {
			srv.log.Unwatch(tx.guards)
		}
		for _, long := range tx.long {
			long.release()
		}
		tx.copies.Detach() // a worker or the cluster may still read the queue
		srv.chargeQueue(-tx.bytes.Load())
	}
}

// flagsInMulti are the flags by which a command behind MULTI is checked: a script is when it is
// queued, too, and EXEC for all that is queued.
func (s *session) flagsInMulti(cmd *command.Command, args [][]byte) command.Flags {
	if !s.srv.locals[cmd.ID()].exec {
		return s.flagsOfCall(cmd, args)
	}
	tx := s.tx.Load()
	does := tx.flags & (command.Write | command.MayReplicate | command.DenyOOM | command.Unbounded)
	return (cmd.Flags | does) &^ (tx.lacks & (command.Stale | command.Loading))
}

// queueInMulti keeps a command until EXEC.
func (s *session) queueInMulti(l *execContext, cmd *command.Command, args [][]byte) {
	tx := s.tx.Load()
	copies := &tx.copies
	if tx.bytes.Load() > reserve.Slack { // EXEC leaves a large queue to the collector, command by command
		copies = nil
	}
	args, long := s.keepArgs(cmd, args, copies)
	if long != nil {
		tx.long = append(tx.long, long)
	}
	q := request.Call{Cmd: cmd, Args: args}
	size := int64(unsafe.Sizeof(q))
	for _, a := range args {
		size += int64(len(a)) + int64(unsafe.Sizeof(a))
	}
	tx.queue, tx.flags, tx.lacks = append(tx.queue, q), tx.flags|l.flags, tx.lacks|^l.flags
	if s.mayRunLong(cmd, args) {
		tx.flags |= command.Unbounded
	}
	tx.n.Store(int32(len(tx.queue)))
	tx.bytes.Add(size)
	s.srv.chargeQueue(size)
	if s.killIfOverQueueLimit(tx) {
		return
	}
	s.reserveQueue(tx.bytes.Load()-size, tx.bytes.Load())
	mark := l.out.Mark()
	l.out.Simple("QUEUED")
	if s.mutes(nil) {
		l.out.Truncate(mark)
	}
}

// failTransaction has EXEC fail after a command was refused, and words the refusal of EXEC
// itself, which ends the transaction.
func (s *session) failTransaction(cmd *command.Command, err error) error {
	if cmd != nil && s.srv.locals[cmd.ID()].exec {
		s.srv.dropTransaction(s.tx.Swap(nil))
		if isRedirection(err) {
			return err
		}
		return errExecRefused(err)
	}
	if s.inMulti() {
		s.tx.Load().failed = true
	} else if cmd != nil && cmd.Name == "WATCH" && s.is(authenticated) && !isMoved(err) {
		s.transaction().unguarded = true
	}
	return err
}

// isMoved reports whether err is a MOVED redirect. The client then continues on another connection, and does not
// send UNWATCH on this one.
func isMoved(err error) bool {
	var reply protocol.Error
	return errors.As(err, &reply) && reply.Code() == "MOVED"
}

// unconditional reports whether EXEC may run the queue without the checks of session.exec.
func (tx *transaction) unconditional() bool {
	return !tx.failed && !tx.unguarded && len(tx.guards) == 0
}

func (s *session) multi(c *engine.Call) {
	if s.inMulti() {
		c.Out.Error(errNestedMulti)
		return
	}
	s.transaction().n.Store(0)
	c.Out.OK()
}

func (s *session) discard(c *engine.Call) {
	if !s.inMulti() {
		c.Out.Error(errDiscardAlone)
		return
	}
	s.srv.dropTransaction(s.tx.Swap(nil))
	c.Out.OK()
}

func (s *session) watch(c *engine.Call) {
	if s.inMulti() {
		c.Out.Error(errWatchInMulti)
		return
	}
	tx := s.transaction()
	for _, key := range c.Args[1:] {
		if !tx.guarded(c.DB.Index(), key) {
			size := int64(unsafe.Sizeof(engine.Guard{})) + 2*int64(len(key))
			tracking := engine.GuardCost * int64(len(tx.guards)+1)
			if err := s.srv.checkClientTable("watched keys", "call UNWATCH", tx.bytes.Load()+size+tracking); err != nil {
				tx.failed = true // a pipelined EXEC must not run without this guard
				c.Out.Error(err)
				return
			}
			g, err := s.srv.log.Watch(c.DB, c.Now, key)
			if err != nil {
				tx.unguarded = true
				c.Out.Error(err)
				return
			}
			tx.guard(g)
			tx.bytes.Add(size)
			s.srv.chargeQueue(size)
		}
	}
	if s.killIfOverQueueLimit(tx) {
		return
	}
	c.Out.OK()
}

// killIfOverQueueLimit closes the connection if tx exceeds client-query-buffer-limit, and reports whether it did.
func (s *session) killIfOverQueueLimit(tx *transaction) bool {
	size, limit := tx.bytes.Load(), s.srv.config.Int("client-query-buffer-limit")
	if size <= limit {
		return false
	}
	s.srv.logger.Warn("closing a client that reached the query buffer limit. Use smaller transactions, or raise client-query-buffer-limit",
		"client", s.conn.RemoteAddr(), "id", s.conn.ID(), "bytes", size, "limit", limit)
	s.conn.Kill(network.ErrInputLimit)
	return true
}

func (tx *transaction) guard(g engine.Guard) {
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

func (tx *transaction) guarded(db int, key []byte) bool {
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

// unwatch inside of EXEC comes too late: the guards were asked.
func (s *session) unwatch(c *engine.Call) {
	s.srv.dropTransaction(s.tx.Swap(nil))
	c.Out.OK()
}

func (s *session) exec(c *engine.Call) {
	if !s.inMulti() {
		c.Out.Error(errExecAlone)
		return
	}
	s.last.Store(c.Cmd)
	tx := s.tx.Swap(nil)
	defer s.srv.dropTransaction(tx)
	if tx.failed {
		c.Out.Error(protocol.ErrExecAbort)
		return
	}
	if tx.unguarded {
		c.Out.NullArray()
		return
	}
	s.execLen.Store(tx.n.Load() + 1)
	defer s.execLen.Store(0)
	for _, q := range tx.queue {
		s.audit(q.Cmd, q.Args)
	}
	if tx.long != nil && s.srv.log.MayBlock() {
		tx.detachArguments() // a cluster may keep a batch after it has answered
		s.srv.cron.wakeNow() // it returns the buffers' pages to the system
	}
	if tx.bytes.Load() > reserve.Slack {
		tx.copies.Detach()
	}
	flushes, mark := s.queuedFlushes(tx), c.Out.Mark()
	s.newExecution(c).run(tx)
	s.noteQueuedFlushes(flushes, c.Out, mark)
	tx.copies.Release()
}

func (s *session) newExecution(c *engine.Call) *execution {
	return &execution{session: s, call: c, times: stats.Run{Shard: s.srv.stats.Shared()}}
}

// detachArguments copies the queue's arguments to the Go heap, and releases the buffers that held them.
func (tx *transaction) detachArguments() {
	for i, q := range tx.queue {
		tx.queue[i].Args = request.CopyArgs(q.Args)
	}
	for _, long := range tx.long {
		long.release()
	}
	tx.long = nil
}

// execution is EXEC under way.
type execution struct {
	session  *session
	call     *engine.Call
	times    stats.Run
	tx       *engine.Tx
	partial  func()          // tells the log that the reply is not whole
	deferred []*deferredCall // what cannot run under the stripes' locks

	uncounted bool  // the client's node counts the commands
	consumes  bool  // commands are freed once they have run
	consumed  int64 // bytes of such commands that are still charged

	defersPubSub bool
}

// deferredCall is a command of the server's own that looks at the keyspace by itself, as
// INFO does: it would wait for stripes that EXEC holds, so it runs when they are
// free again. Its reply stands where it belongs.
type deferredCall struct {
	request.Call
	out  protocol.Writer // its reply
	rest protocol.Writer // what the commands behind it replied
}

func (x *execution) run(tx *transaction) {
	c := x.call
	out, cmd, args := c.Out, c.Cmd, c.Args
	defer func() { c.Out, c.Cmd, c.Args, c.Tracked = out, cmd, args, false }()
	b := engine.Batch{DB: c.DB, Now: c.Now, Guards: tx.guards, Out: out, OneSlot: x.session.oneSlot(), Routed: x.session.routed}
	db := x.session.db.Load()
	rewind := func() { // undoes what a discarded run did to the session
		c.Out = out
		x.session.restoreDB(c, db)
	}
	b.OutOfMemory = func() error { return errExecRefused(protocol.ErrOOM) }
	b.HasWrites = tx.flags&command.Write != 0
	b.Writes = x.session.quotaWrites(tx.queue...)
	b.MayRunLong = slices.ContainsFunc(tx.queue, func(q request.Call) bool {
		return q.Cmd.Is(command.Unbounded) || x.session.mayRunLong(q.Cmd, q.Args)
	})
	x.session.identify(&b)
	b.Attempt = x.session.newAttempt(c)
	for _, q := range tx.queue {
		x.add(&b, q.Cmd, q.Args)
	}
	b.Caller = c
	x.session.srv.mode.prepareExec(x.session, &b, tx, rewind)
	x.partial = func() { b.Partial = true }
	b.Body = func(t *engine.Tx) {
		rewind()
		c.Now = b.Now // the log's time
		c.Budget.BeginTransaction(t.Attempt())
		x.deferred, x.defersPubSub = nil, tx.pubSubLast && t.Attempt().Speculative()
		b.Partial = false
		x.tx, x.session.execTx = t, t
		defer func() { x.session.execTx = nil }()
		out.Array(len(tx.queue))
		if x.consumes = tx.bytes.Load() > reserve.Slack && !x.session.srv.log.MayBlock(); x.consumes {
			b.Keys, b.Writes = nil, nil // they point into the arguments
		}
		x.runQueue(tx, out)
	}
	mark, failures := out.Mark(), out.Errors()
	reads := x.session.noteQueued(tx.queue)
	x.session.srv.log.Transact(&b)
	x.session.detachKeptArgs(&b, tx.queue...)
	x.session.srv.notifier.Check(reads)
	x.session.settleUndeclared(&b, mark)
	if b.Err != nil || b.Elsewhere || b.Broken {
		rewind()
	}
	if b.Err == protocol.ErrCrossSlot {
		b.Err = x.session.severalSlots(b.Err)
	}
	if abortsExec(b.Err) || b.Err != nil && b.OverBudget != nil {
		b.Err = errExecRefused(b.Err)
	}
	if b.Err != nil {
		out.Truncate(mark)
		out.Error(b.Err)
		x.doubtMessages(tx, mark)
		x.session.failRemoteCall(b.Err)
		x.session.srv.mode.cacheScripts(tx.queue)
		return
	}
	if b.Elsewhere && len(tx.guards) > 0 && takeLostGuardsReply(out, mark) {
		x.session.abortExec(out, true)
		return
	}
	if b.Elsewhere {
		if wrapInExecAbort(out, mark); countFailure(out, mark) {
			x.doubtMessages(tx, mark)
			x.session.srv.mode.cacheScripts(tx.queue)
			return
		}
		x.completeHere(tx, mark)
		out.Excuse(failures)
		return
	}
	if b.Broken {
		x.session.abortExec(out, b.Lost)
		return
	}
	for _, l := range x.deferred {
		x.runDeferred(l, out)
	}
	out.Excuse(failures)
}

// restoreDB selects the database in which a transaction or script began.
func (s *session) restoreDB(c *engine.Call, db int32) {
	if s.db.Load() != db {
		s.db.Store(db)
		c.DB.Select(int(db))
	}
}

// plainCalls is the arguments of a queue whose commands touch nothing but keys, and may all run; nil: it
// has others.
func (s *session) plainCalls(queue []request.Call) (calls [][][]byte) {
	for _, q := range queue {
		if s.srv.locals[q.Cmd.ID()].run != nil || s.limited() && !s.may(q.Cmd, q.Args) || s.checkOneSlot(q.Cmd, q.Args) != nil {
			return nil
		}
		calls = append(calls, q.Args)
	}
	return calls
}

// noteQueued notes what a client that caches is about to read, perhaps elsewhere. What it
// is told of these keys is held back: EXEC is on a worker.
func (s *session) noteQueued(queue []request.Call) (list []broadcast.Noted) {
	if s.tracker.Load() == nil {
		return nil
	}
	caches := s.caches()
	for _, q := range queue {
		caches = caches || q.Cmd.FullName() == "client|caching" // if EXEC is forwarded, this runs after the reads
		if caches && (request.Cacheable(q.Cmd) || q.Cmd.Group == "scripting") {
			list = s.srv.notifier.Note(list, s.conn.ID(), q.Cmd, q.Args)
			s.watchUndeclared(q)
		}
	}
	return list
}

// add has the batch hold what a command touches. Of the server's own only scripts
// touch keys.
func (x *execution) add(b *engine.Batch, cmd *command.Command, args [][]byte) {
	switch {
	case x.session.srv.locals[cmd.ID()].run == nil:
		b.Add(cmd, args)
	case cmd.Group == "scripting":
		b.All = true
		b.Keys = cmd.KeysOf(args, b.Keys)
		b.Want(args)
	}
}

// spillReplies is the size from which the replies of a transaction are kept in chunks.
const spillReplies = 512 << 10

// runQueue runs the commands of the queue.
func (x *execution) runQueue(tx *transaction, out *protocol.Writer) {
	start := out.Mark()
	x.times.Start()
	for i, q := range tx.queue {
		if x.call.Budget.Held > spillReplies && !x.tx.Attempt().Unwound() {
			if out.Mark()-start > 4*spillReplies {
				out.SpillInPlace(start)
			}
			out.SpillAfter(start)
			x.call.Budget.CoverReplies()
		}
		if x.tx.Attempt().Unwound() {
			return
		}
		if x.runQueued(q); x.consumes {
			x.consumeQueued(tx, &tx.queue[i])
		} else if x.uncounted {
			x.session.noteSlowCall(q.Cmd, q.Args, x.call.Now, x.times.Lap())
		}
	}
}

// runQueued runs one command of the queue.
func (x *execution) runQueued(q request.Call) {
	c, s := x.call, x.session
	if err := s.check(inExec, checkState{exec: x}, q.Cmd, q.Args); err != nil {
		c.Out.Error(err)
		return
	}
	own := s.srv.locals[q.Cmd.ID()].run
	if own != nil && (request.MayWait(q.Cmd) || s.coversAllNodes(q.Cmd) || x.defersPubSub && q.Cmd.Group == "pubsub") {
		last := &deferredCall{Call: q}
		x.deferred = append(x.deferred, last)
		x.partial()
		last.out.SetProto(c.Out.Proto())
		last.rest.SetProto(c.Out.Proto())
		c.Out = &last.rest
		return
	}
	failures, lockWait := c.Out.Errors(), x.tx.LockWait()
	c.Cmd, c.Args = q.Cmd, q.Args
	c.Rand = c.Rand.Fork()
	if own != nil && request.Publishes(q.Cmd) && x.tx.Attempt().Speculative() {
		s.publishAfterCommit(x.tx, c)
	} else if own != nil {
		own(s, c)
	} else {
		c.Tracked = s.tracks(q.Cmd)
		c.Budget.QuotaAdmitted = true
		x.tx.Run(c)
		c.Budget.QuotaAdmitted = false
		if q.Cmd.Is(command.Write) {
			s.srv.borrowed.Add(int64(c.Changes))
		}
	}
	if x.times.Exclude(x.tx.LockWait() - lockWait); !x.uncounted {
		x.account(q, c.Out, c.Out.Errors() != failures)
	}
}

// runDeferred runs a deferred command and puts its reply, and those behind it, in place.
func (x *execution) runDeferred(l *deferredCall, out *protocol.Writer) {
	c, s := x.call, x.session
	c.Out, c.Cmd, c.Args = &l.out, l.Cmd, l.Args
	x.times.Start()
	s.srv.locals[l.Cmd.ID()].run(s, c)
	x.account(l.Call, c.Out, l.out.Errors() != 0)
	l.out.MoveTo(out)
	l.rest.MoveTo(out)
}

// account enters a call of the queue in the figures, and shows it to monitors.
func (x *execution) account(q request.Call, out *protocol.Writer, failed bool) {
	s, ns := x.session, x.times.Lap()
	outcome := stats.OK
	if failed {
		outcome = stats.Failed
		s.srv.stats.Errors.Add(out.LastErrorCode())
	}
	if q.Cmd.Is(command.Agreed) && !failed {
		s.notePrefixRule(q.Args)
	}
	x.times.Shard.Record(request.FigureOf(q.Cmd), ns, outcome)
	s.noteSlowCall(q.Cmd, q.Args, x.call.Now, ns)
	if s.srv.monitors.Active() {
		monitorConn{s}.show(q.Cmd, q.Args)
	}
}
