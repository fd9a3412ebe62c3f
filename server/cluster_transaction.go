package server

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// A transaction that runs on another node leaves behind what concerns the client's connection or
// the node that it is connected to: CLIENT, SUBSCRIBE, INFO. These run here when it is over, and
// their replies take their places among the others.

// runsHere tells whether a command is left behind. PUBLISH is not, so that messages are sent in the
// order of the transactions, nor are SELECT, HELLO and AUTH, by which the commands after them run.
func (srv *Server) runsHere(cmd *command.Command) bool {
	if srv.locals[cmd.ID()].run == nil {
		return false
	}
	switch cmd.Group {
	case "scripting", "transactions":
		return false
	case "connection":
		return cmd.Parent() != nil
	case "pubsub":
		return !cmd.Is(command.MayReplicate)
	}
	return true
}

// answersHere tells whether a command's reply is this node's: it was left behind, or changes the
// session here as it did there.
func (srv *Server) answersHere(cmd *command.Command) bool {
	return srv.runsHere(cmd) || srv.locals[cmd.ID()].run != nil && cmd.Group == "connection"
}

// runsThere are the commands of a queue that another node is to run.
func (srv *Server) runsThere(queue []queued) []queued {
	stays := func(q queued) bool { return srv.runsHere(q.cmd) }
	if !slices.ContainsFunc(queue, stays) {
		return queue
	}
	return slices.DeleteFunc(slices.Clone(queue), stays)
}

func (m *clusterMode) prepareExec(s *session, b *engine.Batch, tx *transaction, rewind func()) {
	b.Queue = s.plainCalls(tx.queue)
	b.Encode = func() []byte {
		rewind()
		return m.session(s).pack(b, m.srv.runsThere(tx.queue), remoteExec)
	}
}

// completeHere completes a transaction that ran elsewhere, whose reply was written from mark on.
// It took ns, of which each command is attributed an equal share.
func (x *execution) completeHere(queue []queued, mark int, ns int64) {
	srv, out := x.session.srv, x.call.Out
	written, _ := out.Since(mark)
	if len(written) == 0 || written[0] != '*' || bytes.HasPrefix(written, []byte("*-")) {
		return // it was refused, or a watched key had changed
	}
	srv.mode.cacheScripts(queue)
	share := ns / int64(max(len(queue), 1))
	if !slices.ContainsFunc(queue, func(q queued) bool { return srv.answersHere(q.cmd) }) {
		x.show(share, queue...)
		return
	}
	theirs := protocol.Elements(bytes.Clone(written))
	if len(theirs) != len(srv.runsThere(queue)) {
		return // this node ran all of it while it led, and finds that again
	}
	out.Truncate(mark)
	out.Array(len(queue))
	x.times.Start()
	for _, q := range queue {
		var reply []byte
		if !srv.runsHere(q.cmd) {
			reply, theirs = theirs[0], theirs[1:]
		}
		if srv.answersHere(q.cmd) {
			x.runHere(q)
			continue
		}
		out.Raw(reply)
		x.show(share, q)
	}
}

// runHere runs a command of the server's own behind a transaction that ran elsewhere.
func (x *execution) runHere(q queued) {
	c, s := x.call, x.session
	if err := s.forbidQueued(q.cmd, q.args, c.Now); err != nil {
		c.Out.Error(err)
		return
	}
	failures := c.Out.Errors()
	c.Cmd, c.Args = q.cmd, q.args
	s.srv.locals[q.cmd.ID()].run(s, c)
	x.account(q, c.Out, c.Out.Errors() != failures)
}

// show reports commands that another node ran, in ns each, to the slow log and to monitors.
func (x *execution) show(ns int64, queue ...queued) {
	s := x.session
	for _, q := range queue {
		s.noteSlowCall(q.cmd, q.args, x.call.Now, ns)
		if s.srv.monitors.Active() {
			monitorConn{s}.show(q.cmd, q.args)
		}
	}
}
