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
)

// A blocking pop takes its elements before its session can reply. The session either writes the reply or puts the
// elements back, never both. A client that has stopped sending counts as departed, because a half-close looks like
// an exit. BLMOVE and XREADGROUP need no undo: their elements are in the other list, or pending.

// putBackRetry is the interval between attempts to put back an element.
const putBackRetry = 100 * time.Millisecond

// temporaryRefusals are the error codes after which a retry cannot duplicate an element.
var temporaryRefusals = []string{"CLUSTERDOWN", "TRYAGAIN", "BUSY", "OOM", "MISCONF"}

// withholdPop is called with the reply that starts at mark. If that would carry popped elements to a departed client,
// it puts them back and closes the connection instead. Otherwise it tracks the reply.
func (s *session) withholdPop(cmd *command.Command, args [][]byte, out *protocol.Writer, mark int) {
	if request.IsBlockingPop(cmd) && (s.wait.hungUp || s.conn.Ending()) && s.putBack(cmd, args, out.AppendSince(nil, mark)) {
		s.closeAt(mark)
	} else {
		s.trackPop(cmd, args, out, mark)
	}
}

// trackPop puts back the elements in the reply that starts at mark if the connection closes before all of the reply is
// written. A client cannot use a part of a reply.
func (s *session) trackPop(cmd *command.Command, args [][]byte, out *protocol.Writer, mark int) {
	if !request.IsBlockingPop(cmd) || out.SizeSince(mark) <= len("*-1\r\n") {
		return
	}
	s.conn.IfUnsent(out, mark, s.putBackLater(cmd, args))
}

// putBackUnclaimed puts back the elements of a pop that fails with an unknown outcome, once the log has found its reply.
func (w *blockingCall) putBackUnclaimed() {
	if calls, ok := w.of.answers.(interface{ OnUnclaimed(func([]byte)) }); ok && request.IsBlockingPop(w.cmd) {
		calls.OnUnclaimed(w.of.session.putBackLater(w.cmd, w.args))
	}
}

// putBackLater returns a function that is like putBack, and may outlive the session and args.
func (s *session) putBackLater(cmd *command.Command, args [][]byte) func(reply []byte) {
	srv, db := s.srv, s.caller.DB() // a later SELECT may run first
	var kept [][]byte
	if cmd.Name == "BLMPOP" { // undoOf reads no other command's arguments
		kept = request.CopyArgs(args)
	}
	return func(reply []byte) { srv.undoPop(db, undoOf(cmd, kept, reply)) }
}

// putBack starts to return the elements in a reply that will not be written, and reports whether there are any.
// Any goroutine may call it, even with stripes locked.
func (s *session) putBack(cmd *command.Command, args [][]byte, reply []byte) bool {
	return s.srv.undoPop(s.caller.DB(), undoOf(cmd, args, reply))
}

func (srv *Service) undoPop(db int, undo [][]byte) bool {
	if undo == nil {
		return false
	}
	if key := (undoKey{db, string(undo[1])}); srv.blocked.returning.add(key, undo) {
		go srv.returnElements(key)
	}
	return true
}

// returnElements writes the queued elements of a key.
func (srv *Service) returnElements(key undoKey) {
	for undo := srv.blocked.returning.next(key); undo != nil; undo = srv.blocked.returning.next(key) {
		failure := srv.proposeUndo(key.db, undo)
		for slices.Contains(temporaryRefusals, protocol.Error(failure).Code()) && !srv.isClosing() {
			time.Sleep(putBackRetry)
			failure = srv.proposeUndo(key.db, undo)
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
	c.Cmd, _ = srv.table.Resolve(args)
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
