package batch

import (
	"bytes"
	"slices"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// A transaction that runs on another node leaves behind what concerns the client's connection or
// the node that it is connected to: CLIENT, SUBSCRIBE, INFO. These run here when it is over, and
// their replies take their places among the others.

// runsHere tells whether a command is left behind. PUBLISH normally is not, so that messages are sent in the
// order of the transactions, nor are SELECT, HELLO and AUTH, by which the commands after them run.
func (srv *Service) runsHere(tx *Transaction, cmd *command.Command) bool {
	if !srv.isLocal(cmd) {
		return false
	}
	switch cmd.Group {
	case "scripting", "transactions":
		return false
	case "connection":
		return cmd.Parent() != nil
	case "pubsub":
		return tx.pubSubLast || !cmd.Is(command.MayReplicate)
	}
	return true
}

// answersHere tells whether a command's reply is this node's: it was left behind, or changes the
// session here as it did there.
func (srv *Service) answersHere(tx *Transaction, cmd *command.Command) bool {
	return srv.runsHere(tx, cmd) || srv.isLocal(cmd) && cmd.Group == "connection"
}

// runsThere are the commands of a queue that another node is to run.
func (srv *Service) runsThere(tx *Transaction) []request.Call {
	queue := tx.queue
	stays := func(q request.Call) bool { return srv.runsHere(tx, q.Cmd) }
	if !slices.ContainsFunc(queue, stays) {
		return queue
	}
	return slices.DeleteFunc(slices.Clone(queue), stays)
}

// mixesPubSub reports whether a queue both changes subscriptions and publishes, but not from a script. Subscriptions
// belong to this node, and messages must follow the commit. To keep their order, all of them run here afterwards.
func mixesPubSub(queue []request.Call) bool {
	return slices.ContainsFunc(queue, func(q request.Call) bool { return request.Publishes(q.Cmd) }) &&
		slices.ContainsFunc(queue, func(q request.Call) bool {
			return q.Cmd.Group == "pubsub" && strings.HasSuffix(q.Cmd.Name, "SUBSCRIBE")
		}) &&
		!slices.ContainsFunc(queue, func(q request.Call) bool { return request.RunsScript(q.Cmd) })
}

// doubtMessages reports a gap for the messages that this node has held back, if the reply at mark is an unknown outcome.
func (x *execution) doubtMessages(tx *Transaction, mark int) {
	if reply, _ := x.call.Out.Since(mark); !tx.pubSubLast || !bytes.HasPrefix(reply, []byte("-UNKNOWNOUTCOME")) {
		return
	}
	for _, q := range tx.queue {
		if request.Publishes(q.Cmd) {
			x.runner.session.DoubtMessage(q)
		}
	}
}

// completeHere completes a transaction that ran elsewhere, whose reply was written from mark on.
func (x *execution) completeHere(tx *Transaction, mark int) {
	srv, out, queue := x.runner.srv, x.call.Out, tx.queue
	written, _ := out.Since(mark)
	if len(written) == 0 || written[0] != '*' || bytes.HasPrefix(written, []byte("*-")) {
		return // it was refused, or a watched key had changed
	}
	srv.cacheScripts(queue)
	if !slices.ContainsFunc(queue, func(q request.Call) bool { return srv.answersHere(tx, q.Cmd) }) {
		x.show(queue...)
		return
	}
	theirs := protocol.Elements(bytes.Clone(written))
	if len(theirs) != len(srv.runsThere(tx)) {
		return // this node ran all of it while it led, and finds that again
	}
	out.Truncate(mark)
	out.Array(len(queue))
	x.times.Start()
	for _, q := range queue {
		var reply []byte
		if !srv.runsHere(tx, q.Cmd) {
			reply, theirs = theirs[0], theirs[1:]
		}
		if srv.answersHere(tx, q.Cmd) {
			x.runHere(q)
			continue
		}
		out.Raw(reply)
		x.show(q)
	}
}

// runHere runs a command of the server's own behind a transaction that ran elsewhere.
func (x *execution) runHere(q request.Call) {
	c, r := x.call, x.runner
	if err := r.session.Check(Site{Stage: AfterExec, Call: c}, q.Cmd, q.Args); err != nil {
		c.Out.Error(err)
		return
	}
	failures := c.Out.Errors()
	c.Cmd, c.Args = q.Cmd, q.Args
	r.session.RunLocal(c, nil)
	x.account(q, c.Out, c.Out.Errors() != failures)
}

// show reports commands that another node ran and timed to monitors, and to a slow log that lists all commands.
func (x *execution) show(queue ...request.Call) {
	r := x.runner
	for _, q := range queue {
		r.session.NoteSlow(q.Cmd, q.Args, x.call.Now, 0)
		if r.srv.o.Monitors.Active() {
			r.session.Show(ByClient, q.Cmd, q.Args)
		}
	}
}
