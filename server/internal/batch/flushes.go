package batch

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/request"
)

// This file finds the databases that transactions and scripts flush, and records the flushes in the timeline of events.

// selects returns the database that a queued command will select, if it is a SELECT that will succeed.
func (r *Runner) selects(q request.Call) (db int64, ok bool) {
	if q.Cmd.Name != "SELECT" {
		return 0, false
	}
	db, ok = protocol.ParseInt(q.Args[1])
	return db, ok && db >= 0 && db < int64(r.srv.o.Keyspace.Databases())
}

// NextDB returns the database in which the client's next command will run, given the commands that MULTI has queued.
func (r *Runner) NextDB() int {
	if tx := r.tx.Load(); tx != nil && tx.selected > 0 {
		return int(tx.selected - 1)
	}
	return r.caller.DB()
}

// queuedFlushes returns the flushes in a transaction. Only the client's node records them.
func (r *Runner) queuedFlushes(tx *Transaction) (list []recorder.Deletion) {
	if tx.flags&command.Empties == 0 || r.caller.remote != nil {
		return nil
	}
	db := int64(r.caller.db.Load())
	for _, q := range tx.queue {
		if n, ok := r.selects(q); ok {
			db = n
		} else if d, ok := recorder.DescribeFlush(q.Cmd, q.Args, db); ok && r.caller.may(int(db), q.Cmd, q.Args) {
			d.Text += " in a transaction"
			list = append(list, d)
		}
	}
	return list
}

// noteQueuedFlushes records a transaction's flushes, unless the reply at mark says that it did not run.
func (r *Runner) noteQueuedFlushes(list []recorder.Deletion, out *protocol.Writer, mark int) {
	if len(list) == 0 {
		return
	}
	reply, _ := out.Since(mark)
	if request.IsNullReply(reply) || request.IsErrorReply(reply) && request.CodeOf(reply) != "UNKNOWNOUTCOME" {
		return
	}
	for _, d := range list {
		r.srv.o.Timeline.NoteDeletion(r.caller.actor(), d)
	}
}

// noteFlush records a script's flush. A cluster may discard a run, so it waits for the commit.
func (h *scriptHost) noteFlush(cmd *command.Command, args [][]byte) {
	d, ok := recorder.DescribeFlush(cmd, args, int64(h.sub.DB.Index()))
	if !ok {
		return
	}
	d.Text, d.Detail = d.Text+" in a script", recorder.ScriptLabel(h.call.Cmd, h.call.Args)
	to, by := h.runner.srv.o.Timeline, h.runner.caller.actor()
	if h.tx.Attempt().Speculative() {
		h.tx.AfterCommit(func(bool) { to.NoteDeletion(by, d) })
	} else {
		to.NoteDeletion(by, d)
	}
}
