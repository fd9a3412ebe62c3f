package server

import (
	"math"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/internal/wakeup"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/transfer"
)

// At the plain port a command may have keys in several partitions. It runs on a worker, as a
// transaction of one call, which package multikey takes apart. At the cluster port the rule
// of Redis Cluster holds: one slot.

func (m *clusterMode) openMultiKey() {
	srv := m.srv
	limit := srv.config.Int("cluster-max-write")
	if limit == 0 {
		limit = math.MaxInt64
	}
	m.parts = multikey.NewPool(multikey.Options{Table: srv.table, Keyspace: srv.ks, Limit: limit})
	m.handles = make([]bool, srv.table.Len())
	for _, cmd := range srv.table.All() {
		m.handles[cmd.ID()] = srv.locals[cmd.ID()].run == nil && (multikey.Handles(cmd) || cmd.Apart != nil)
	}
	m.wakeups = wakeup.New(signalSender{m})
}

func (s *session) spans(cmd *command.Command, args [][]byte) bool {
	return s.srv.mode.spans(s, cmd, args)
}

// runInParts is what the log calls for a call of a transaction with keys in several partitions.
func (m *clusterMode) runInParts(c *engine.Call, step engine.Step, makeRoom func(valueBytes int64), transfers *transfer.Set) (done bool) {
	err := m.parts.With(func(r *multikey.Runner) { done = r.RunWithRoom(&c.Call, multikey.Step(step), makeRoom, transfers) })
	if err != nil {
		c.Out.Error(errParts(err))
		return true
	}
	return done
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
	if !s.caller.Forwarded() && (c.Cmd.Is(command.Blocking) || c.Cmd.Beyond != nil) { // its data may be missing here, so a guess is not enough
		how.Recipient = recipient{s.session}
	}
	if !s.caller.Forwarded() && request.IsBlockingPop(c.Cmd) {
		how.Unclaimed = s.putBackLater(c.Cmd, c.Args)
	}
	s.batch.RunSpanning(c, how)
}
