package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// proposeExec submits a transaction as a write is submitted, if all replicas can run it
// (server/shard/route/atomic.go). False: the command is no EXEC, or needs a worker.
func (m *clusterMode) proposeExec(s *session, l *execContext, cmd *command.Command, args [][]byte) bool {
	srv := s.srv
	if !srv.locals[cmd.ID()].exec || !s.batch.InMulti() || l.call.Inflight == nil {
		return false
	}
	if l.measures || l.evictFirst || srv.monitors.Active() || s.push.Tracker() != nil { // they look at each call where it runs
		return false
	}
	tx := s.batch.Transaction()
	if has, _ := tx.Flags(); !tx.Plain() || has&(command.Unbounded|command.Empties) != 0 {
		return false
	}
	calls := s.batch.PlainCalls(tx.Calls())
	c := l.load(cmd, args)
	if c.Tracked = false; calls == nil || !m.shards.ProposeAtomic(c, calls) {
		return false
	}
	s.begin(l, cmd)
	muted := l.begun.calls[0].muted
	for _, q := range tx.Calls() {
		s.audit(q.Cmd, q.Args)
		l.begun.add(inflightCall{cmd: q.Cmd, muted: muted}, q.Args)
	}
	var copies request.Copies
	tx = s.batch.Take(&copies)
	copies.Release() // the batch has its own copy
	s.batch.Drop(tx)
	l.begun.seal() // what follows waits, as behind any EXEC
	return true
}
