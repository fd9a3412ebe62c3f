package server

import (
	"math"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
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
	if s.remote == nil && c.Cmd.Is(command.Blocking) {
		s.runBlocking(c)
		return
	}
	s.transactOne(c)
}

// transactOne runs a call as a transaction.
func (s clusterSession) transactOne(c *engine.Call) {
	call := request.Call{Cmd: c.Cmd, Args: c.Args}
	reads, mark := s.noteQueued([]request.Call{call}), c.Out.Mark()
	if began := stats.Nanotime(); s.cluster.shards.ReadLocal(c) {
		s.noteExecution(stats.Nanotime() - began)
		s.srv.notifier.Check(reads)
		return
	}
	b := engine.Batch{DB: c.DB, Now: c.Now, Out: c.Out, OneSlot: s.oneSlot(), Routed: s.routed, Command: c.Cmd}
	b.Add(call.Cmd, call.Args)
	if s.needsAtomicity(c.Cmd, c.Args) { // each partition's share is known, so it can be sent ahead
		b.Queue, b.Caller = [][][]byte{c.Args}, c
	}
	b.Encode = func() []byte { return s.pack(&b, []request.Call{call}, 0) }
	b.LockLazily = multikey.TakesFromFirst(c.Cmd)
	b.OutOfMemory = func() error { return protocol.ErrOOM }
	b.HasWrites = c.Cmd.Is(command.Write)
	b.Writes = s.quotaWrites(call)
	s.identify(&b)
	b.Attempt = s.newAttempt(c)
	if s.remote == nil && (c.Cmd.Is(command.Blocking) || c.Cmd.Beyond != nil) { // its data may be missing here, so a guess is not enough
		b.Attempt.Recipient = recipient{s.session}
	}
	if s.remote == nil && request.IsBlockingPop(c.Cmd) {
		b.Unclaimed = s.putBackLater(c.Cmd, c.Args)
	}
	held, executed := c.Budget.Held, int64(0)
	b.Body = func(t *engine.Tx) {
		c.Now = b.Now        // the log's time
		c.Budget.Held = held // a discarded attempt has counted its reply
		c.Budget.Join(t.Attempt())
		began := executionClock(t)
		t.Run(c)
		executed = executionClock(t) - began
	}
	s.srv.log.Transact(&b)
	s.noteExecution(executed)
	s.detachKeptArgs(&b, call)
	s.srv.notifier.Check(reads)
	if b.Err == protocol.ErrCrossSlot {
		b.Err = s.severalSlots(b.Err)
	}
	switch {
	case b.Err != nil:
		c.Out.Truncate(mark)
		c.Out.Error(b.Err)
		s.failRemoteCall(b.Err)
	case b.Elsewhere:
		countFailure(c.Out, mark)
	case c.Cmd.Is(command.Write):
		s.srv.borrowed.Add(int64(c.Changes))
	}
}
