package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/tracking"
)

// This file connects sessions to package batch.

func scriptingCommands() []local {
	return adminRows(batch.Commands(), func(s *session) *batch.Runner { return &s.batch })
}

// batchNode implements batch.Node.
type batchNode struct{ srv *Server }

func (n batchNode) IsReplica() bool                          { return n.srv.isReplica() }
func (n batchNode) ChargeQueue(delta int64)                  { n.srv.chargeQueue(delta) }
func (n batchNode) EvictForScript(now int64, wait bool) bool { return n.srv.evictForScript(now, wait) }
func (n batchNode) ReturnPages()                             { n.srv.cron.wakeNow() }

// batchSession implements batch.Session.
type batchSession struct{ s *session }

func (b batchSession) CoversAllNodes(cmd *command.Command) bool  { return b.s.coversAllNodes(cmd) }
func (b batchSession) OnWorker() bool                            { return b.s.onWorker() }
func (b batchSession) NoteExecution(ns int64)                    { b.s.noteExecution(ns) }
func (b batchSession) Audit(cmd *command.Command, args [][]byte) { b.s.audit(cmd, args) }
func (b batchSession) Tracker() *tracking.Tracker                { return b.s.push.Tracker() }
func (b batchSession) AwaitPublished()                           { b.s.push.AwaitPublished() }

func (b batchSession) DoubtMessage(q request.Call) { b.s.push.Doubt(q) }

func (b batchSession) Check(site batch.Site, cmd *command.Command, args [][]byte) error {
	if site.Stage == batch.AfterExec {
		return b.s.forbidQueued(cmd, args, site.Call.Now)
	}
	return b.s.check(checkContext(site.Stage), nil, &site, cmd, args)
}

func (b batchSession) RunLocal(c *engine.Call, tx *engine.Tx) {
	if tx != nil && request.Publishes(c.Cmd) && tx.Attempt().Speculative() {
		b.s.push.PublishAfterCommit(tx, c)
	} else {
		b.s.srv.locals[c.Cmd.ID()].run(b.s, c)
	}
}

func (b batchSession) MayRunLong(cmd *command.Command, args [][]byte) bool {
	return b.s.mayRunLong(cmd, args)
}

func (b batchSession) Postpone(eval *engine.Call, keys [][]byte, declared bool) bool {
	return b.s.postponeScript(eval, keys, declared)
}

func (b batchSession) NoteSlow(cmd *command.Command, args [][]byte, now, ns int64) {
	b.s.noteSlowCall(cmd, args, now, ns)
}

func (b batchSession) Show(from batch.Source, cmd *command.Command, args [][]byte) {
	switch c := monitorConn(b); from {
	case batch.ByClient:
		c.show(cmd, args)
	case batch.StartsScript:
		c.showScript(cmd, args)
	case batch.ByScript:
		c.showCalled(cmd, args)
	}
}
