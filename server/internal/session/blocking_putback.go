package session

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/multikey"
)

// A blocking pop takes its elements before its session can reply. The session either writes the reply or puts the
// elements back, never both. A client that has stopped sending counts as departed if its call had to wait, because a
// half-close looks like an exit. BLMOVE and XREADGROUP need no undo: their elements are in the other list, or pending.

// promptPop is the time after which a pop has had to wait even if it did not block, for example for a new leader.
const promptPop = 500 * time.Millisecond

// putBackRetry is the interval between attempts to put back an element.
const putBackRetry = 100 * time.Millisecond

// temporaryRefusals are the error codes after which a retry cannot duplicate an element.
var temporaryRefusals = []string{"CLUSTERDOWN", "TRYAGAIN", "BUSY", "OOM", "MISCONF"}

// pop is a call that may have popped elements.
type pop struct {
	cmd    *command.Command
	args   [][]byte
	popped command.Popped // zero until the call is served
}

func popOf(c *engine.Call) pop { return pop{c.Cmd, c.Args, c.Popped} }

// pop must be called before the answers are recycled.
func (w *blockingCall) pop() pop {
	p := pop{cmd: w.cmd, args: w.args}
	if a, ok := w.of.answers.(interface{ Popped() command.Popped }); ok {
		p.popped = a.Popped()
	}
	return p
}

// withholdPop is called with the reply that starts at mark. If that would carry popped elements to a departed client,
// it puts them back and closes the connection instead. Otherwise it tracks the reply.
func (s *session) withholdPop(p pop, waited bool, out *protocol.Writer, mark int) {
	departed := s.conn.Killed() || waited && (s.wait.hungUp || s.conn.Ending())
	if departed && request.IsBlockingPop(p.cmd) && s.putBack(p, out.AppendSince(nil, mark)) {
		s.closeAt(mark)
	} else {
		s.trackPop(p, out, mark)
	}
}

// trackPop puts back the elements in the reply that starts at mark if the connection closes before all of the reply is
// written. A client cannot use a part of a reply.
func (s *session) trackPop(p pop, out *protocol.Writer, mark int) {
	if !request.IsBlockingPop(p.cmd) || out.SizeSince(mark) <= len("*-1\r\n") {
		return
	}
	s.conn.IfUnsent(out, mark, s.putBackLater(p))
}

// putBackUnclaimed puts back the elements of a pop that fails with an unknown outcome, once the log has found its reply.
func (w *blockingCall) putBackUnclaimed() {
	if calls, ok := w.of.answers.(interface{ OnUnclaimed(func([]byte)) }); ok && request.IsBlockingPop(w.cmd) {
		calls.OnUnclaimed(w.of.session.putBackLater(pop{cmd: w.cmd, args: w.args}))
	}
}

// putBackLater returns a function that is like putBack, and may outlive the session and the arguments.
func (s *session) putBackLater(p pop) func(reply []byte) {
	srv, db := s.srv, s.caller.DB() // a later SELECT may run first
	kept := pop{cmd: p.cmd, popped: p.popped}
	if p.cmd.Name == "BLMPOP" { // undoOf reads no other command's arguments
		kept.args = request.CopyArgs(p.args)
	}
	return func(reply []byte) { srv.undoPop(db, kept, reply) }
}

// putBack starts to return the elements in a reply that will not be written, and reports whether there are any.
// Any goroutine may call it, even with stripes locked.
func (s *session) putBack(p pop, reply []byte) bool { return s.srv.undoPop(s.caller.DB(), p, reply) }

func (srv *Service) undoPop(db int, p pop, reply []byte) bool {
	if p.popped.Since == 0 { // a reply that the log has looked up still ends with it
		reply, p.popped = command.CutPopped(reply)
	}
	call := undoOf(p.cmd, p.args, reply)
	if call == nil {
		return false
	}

	key := undoKey{db, string(call[1])}
	first := srv.blocked.returning.add(key, undo{call, p.popped})
	if first {
		go srv.returnElements(key)
	}
	return true
}

// returnElements writes the queued elements of a key.
func (srv *Service) returnElements(key undoKey) {
	for write := srv.blocked.returning.next(key); write != nil; write = srv.blocked.returning.next(key) {
		failure := srv.proposeUndo(key.db, write)
		for slices.Contains(temporaryRefusals, protocol.Error(failure).Code()) && !srv.isClosing() {
			time.Sleep(putBackRetry)
			failure = srv.proposeUndo(key.db, write)
		}
		if failure != "" {
			srv.logger.Warn("a client disconnected during a blocking pop. The popped element could not be put back and may be lost", "key", key.key, "err", failure)
		}
	}
}

// proposeUndo runs a write and returns its error reply, or "".
func (srv *Service) proposeUndo(db int, args [][]byte) (failure string) {
	if srv.blocked.logClosed.Load() {
		return "the node has shut down"
	}
	if srv.master.ReadOnly() {
		return errReadOnly.Error()
	}
	var out protocol.Writer
	c := &engine.Call{Call: command.Call{Args: args, DB: srv.ks.View(), Now: srv.clock.Millis(), Settings: srv.settings.Load(), Out: &out}}
	c.Cmd, _ = srv.table.With(multikey.Commands).Resolve(args)
	c.DB.Select(db)
	calls := srv.log.NewInflight()
	c.Inflight = calls
	if !srv.log.Propose(c) {
		done := make(chan struct{})
		calls.Submit(func() { close(done) })
		srv.mode.flush()
		<-done
		calls.Complete(&out, func(int, *protocol.Writer, int) {})
	}
	srv.borrowed.Add(int64(c.Changes))
	if reply := out.Drain(); request.IsErrorReply(reply) {
		return string(bytes.TrimSpace(reply[1:]))
	}
	return ""
}

// AwaitPutBacks delays a shutdown until the elements of departed clients are back in their keys.
func (srv *Service) AwaitPutBacks(ctx context.Context) {
	for !srv.blocked.returning.empty() && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
}

// undoOf is the call that puts back what a blocking call took; nil: it took nothing that is lost.
func undoOf(cmd *command.Command, args [][]byte, reply []byte) [][]byte {
	r, err := protocol.NewDecoder(bytes.NewReader(reply)).Read()
	if err != nil || len(r.Elems) < 2 {
		return nil
	}
	undo := func(name string, options ...[]byte) [][]byte {
		return append([][]byte{[]byte(name), r.Elems[0].Str}, options...)
	}
	var call [][]byte
	switch cmd.Name {
	case "BLPOP":
		return undo("LPUSH", r.Elems[1].Str)
	case "BRPOP":
		return undo("RPUSH", r.Elems[1].Str)
	case "BZPOPMIN", "BZPOPMAX":
		return undo("ZADD", []byte("NX"), r.Elems[2].Str, r.Elems[1].Str)
	case "BLMPOP":
		call = undo("LPUSH")
		if n, ok := protocol.ParseInt(args[2]); ok && strings.EqualFold(string(args[3+n]), "RIGHT") {
			call = undo("RPUSH")
		}
		for _, element := range slices.Backward(r.Elems[1].Elems) { // the last one taken goes back first
			call = append(call, element.Str)
		}
	case "BZMPOP":
		call = undo("ZADD", []byte("NX"))
		for _, pair := range r.Elems[1].Elems {
			call = append(call, pair.Elems[1].Str, pair.Elems[0].Str)
		}
	}
	return call
}
