package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/stats"
)

// At the plain port a command may have keys in several partitions. It runs on a worker, as a
// transaction of one call, which package multikey takes apart. At the cluster port the rule
// of Redis Cluster holds: one slot.

func (s *session) spans(cmd *command.Command, args [][]byte) bool {
	return s.srv.mode.spans(s, cmd, args)
}

// runSpanning runs a command with keys in several partitions, on a worker.
func (s clusterSession) runSpanning(c *engine.Call) {
	if !s.caller.Forwarded() && c.Cmd.Is(command.Blocking) {
		s.runBlocking(c)
		return
	}
	s.transactOne(c)
}

// transactOne runs a call as a transaction, unless this node can read all its keys.
func (s clusterSession) transactOne(c *engine.Call) {
	reads := s.batch.NoteReads(request.Call{Cmd: c.Cmd, Args: c.Args})
	if began := stats.Nanotime(); s.cluster.shards.ReadLocal(c) {
		s.noteExecution(stats.Nanotime() - began)
		s.srv.notifier.Check(reads)
		return
	}
	how := batch.Spanning{SharesKnown: s.needsAtomicity(c.Cmd, c.Args)}
	how.Deferrable = !s.caller.Forwarded() && (c.Cmd.Is(command.Blocking) || c.Cmd.Beyond != nil) // its data may be missing here, so a guess is not enough
	if !s.caller.Forwarded() && request.IsBlockingPop(c.Cmd) {
		how.Unclaimed = s.putBackLater(pop{cmd: c.Cmd, args: c.Args})
	}
	s.batch.RunSpanning(c, how)
}
