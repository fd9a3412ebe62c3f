package session

import (
	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/tracking"
)

// This file connects sessions to package batch.

// openBatches prepares the running of transactions and scripts.
func (srv *Service) openBatches() {
	o := batch.Options{
		Log: srv.log, Keyspace: srv.ks, Table: srv.table, Local: make([]bool, len(srv.locals)), Scripts: srv.scripts, Users: srv.auth.Users(),
		Clock: srv.clock, Logger: srv.logger, Node: batchNode{srv},
		Stats: srv.stats, Changes: &srv.borrowed, Monitors: &srv.monitors, Timeline: srv.recorder, Notifier: srv.notifier,
	}
	for id := range o.Local {
		o.Local[id] = srv.locals[id].run != nil
	}
	if srv.cluster != nil {
		o.Parts = srv.cluster.parts
	}
	srv.batches = batch.New(o)
}

func scriptingCommands() []local {
	return adminRows(batch.Commands(), func(s *session) *batch.Runner { return &s.batch })
}

// batchNode implements batch.Node.
type batchNode struct{ srv *Service }

func (n batchNode) IsReplica() bool                          { return n.srv.isReplica() }
func (n batchNode) ChargeQueue(delta int64)                  { n.srv.chargeQueue(delta) }
func (n batchNode) EvictForScript(now int64, wait bool) bool { return n.srv.evictForScript(now, wait) }
func (n batchNode) ReturnPages()                             { n.srv.node.WakeCron() }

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
		return b.s.forbidQueued(site.Call, cmd, args)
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
	w := b.s.wait.call.Load().worker()
	return w != nil && w.script != nil && w.claim.Postpone(eval.DB, keys, declared)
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

func scriptAdminCommands() []local {
	return adminRows(scripting.Commands(), func(s *session) scripting.Handler {
		return scripting.Handler{Scheduler: s.srv.scripts, Catalog: s.srv.shared, Conn: scriptConn{s}}
	})
}

// scriptConn implements scripting.Conn.
type scriptConn struct{ s *session }

func (c scriptConn) FindScript(sha []byte) *script.Script { return c.s.batch.FindScript(sha) }
func (c scriptConn) InExec() bool                         { return c.s.batch.InExec() }
func (c scriptConn) OnClusterPort() bool                  { return c.s.caller.OneSlot() }

func (c scriptConn) Scope() namespace.Scope { return c.s.push.Scope() }
func (c scriptConn) ForgetScripts()         { c.s.batch.ForgetScripts() }

func (c scriptConn) Background(call *engine.Call, work func(*protocol.Writer, func() bool)) {
	c.s.putAside(forPeers, call, work)
}

// scriptClient implements scripting.Client.
type scriptClient struct{ s *session }

func (c scriptClient) IsLocal(cmd *command.Command) bool { return c.s.srv.locals[cmd.ID()].run != nil }
func (c scriptClient) Wake(admit.State)                  { c.s.conn.Wake() }

func (c scriptClient) MayRun(cmd *command.Command, args [][]byte) bool {
	s := c.s
	return (s.is(authenticated) || !s.srv.auth.NeedsPassword()) && (!s.limited() || s.may(cmd, args))
}
