package session

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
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

// flagsInMulti are the flags by which a command behind MULTI is checked: a script is when it is
// queued, too, and EXEC for all that is queued.
func (s *session) flagsInMulti(cmd *command.Command, args [][]byte) command.Flags {
	if !s.srv.locals[cmd.ID()].exec {
		return s.srv.batches.FlagsOf(cmd, args)
	}
	has, lacks := s.batch.Transaction().Flags()
	does := has & (command.Write | command.MayReplicate | command.DenyOOM | command.Unbounded)
	return (cmd.Flags | does) &^ (lacks & (command.Stale | command.Loading))
}

// queueInMulti keeps a command until EXEC.
func (s *session) queueInMulti(l *execContext, cmd *command.Command, args [][]byte) {
	var buffers batch.Buffers
	if long := s.retainLong(cmd); long != nil {
		buffers = long
	}
	size := s.batch.Queue(request.Call{Cmd: cmd, Args: args}, l.flags, buffers)
	if s.killIfOverQueueLimit() {
		return
	}
	total := s.batch.Transaction().Bytes()
	_ = s.awaitClaim(s.claim.Queue(total-size, total)) // the next command waits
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
		s.batch.Discard()
		if isRedirection(err) {
			return err
		}
		return batch.ExecRefused(err)
	}
	if s.batch.InMulti() || cmd != nil && cmd.Name == "WATCH" && s.is(authenticated) && !isMoved(err) {
		s.batch.Fail()
	}
	return err
}

// isMoved reports whether err is a MOVED redirect. The client then continues on another connection, and does not
// send UNWATCH on this one.
func isMoved(err error) bool {
	var reply protocol.Error
	return errors.As(err, &reply) && reply.Code() == "MOVED"
}

func (s *session) multi(c *engine.Call) {
	if s.batch.InMulti() {
		c.Out.Error(errNestedMulti)
		return
	}
	s.batch.Multi()
	c.Out.OK()
}

func (s *session) discard(c *engine.Call) {
	if !s.batch.InMulti() {
		c.Out.Error(errDiscardAlone)
		return
	}
	s.batch.Discard()
	c.Out.OK()
}

func (s *session) watch(c *engine.Call) {
	if s.batch.InMulti() {
		c.Out.Error(errWatchInMulti)
		return
	}
	admit := func(bytes int64) error { return s.srv.checkClientTable("watched keys", "call UNWATCH", bytes) }
	if err := s.batch.Watch(c, admit); err != nil {
		c.Out.Error(err)
	} else if !s.killIfOverQueueLimit() {
		c.Out.OK()
	}
}

// killIfOverQueueLimit closes the connection if its transaction exceeds client-query-buffer-limit, and reports whether it did.
func (s *session) killIfOverQueueLimit() bool {
	size, limit := s.batch.Transaction().Bytes(), s.srv.config.Int("client-query-buffer-limit")
	if size <= limit {
		return false
	}
	s.srv.logger.Warn("closing a client that reached the query buffer limit. Use smaller transactions, or raise client-query-buffer-limit",
		"client", s.conn.RemoteAddr(), "id", s.conn.ID(), "bytes", size, "limit", limit)
	s.conn.Kill(network.ErrInputLimit)
	return true
}

// unwatch inside of EXEC comes too late: the guards were asked.
func (s *session) unwatch(c *engine.Call) {
	s.batch.Discard()
	c.Out.OK()
}

func (s *session) exec(c *engine.Call) {
	if !s.batch.InMulti() {
		c.Out.Error(errExecAlone)
		return
	}
	s.last.Store(c.Cmd)
	s.batch.Exec(c)
}
