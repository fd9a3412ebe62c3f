package server

import (
	"errors"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// proposeExec submits a transaction as a write is submitted, if all replicas can run it
// (server/shard/route/atomic.go). False: the command is no EXEC, or needs a worker.
func (m *clusterMode) proposeExec(s *session, l *execContext, cmd *command.Command, args [][]byte) bool {
	srv := s.srv
	if !srv.locals[cmd.ID()].exec || !s.inMulti() || l.call.Inflight == nil {
		return false
	}
	if l.measures || l.evictFirst || srv.monitors.Active() || s.tracker.Load() != nil { // they look at each call where it runs
		return false
	}
	tx := s.tx.Load()
	if !tx.unconditional() || tx.long != nil || tx.flags&(command.Unbounded|command.Empties) != 0 {
		return false
	}
	calls := s.plainCalls(tx.queue)
	c := l.load(cmd, args)
	if c.Tracked = false; calls == nil || !m.shards.ProposeAtomic(c, calls) {
		return false
	}
	s.begin(l, cmd)
	muted := l.begun.calls[0].muted
	for _, q := range tx.queue {
		s.audit(q.Cmd, q.Args)
		l.begun.add(inflightCall{cmd: q.Cmd, muted: muted}, q.Args)
	}
	tx.copies.Release() // the batch has its own copy
	srv.dropTransaction(s.tx.Swap(nil))
	l.begun.seal() // what follows waits, as behind any EXEC
	return true
}

// abortsExec reports whether err refuses a whole transaction because of memory or a busy script.
func abortsExec(err error) bool {
	if err == nil {
		return false
	}
	var reply protocol.Error
	return errors.As(err, &reply) && (reply == protocol.ErrBusy || reply.Code() == protocol.ErrOOM.Code())
}

// wrapInExecAbort rewrites an OOM or BUSY reply that begins at mark as EXECABORT, as Redis refuses an EXEC.
func wrapInExecAbort(out *protocol.Writer, mark int) {
	reply, _ := out.Since(mark)
	if len(reply) == 0 || reply[0] != '-' {
		return
	}
	if why := protocol.Error(reply[1 : len(reply)-2]); abortsExec(why) {
		out.Truncate(mark)
		out.Error(errExecRefused(why))
	}
}
