package server

import (
	"bytes"
	"slices"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// A call that blocks on keys of several partitions takes an element some milliseconds before its
// client can be told. If the client has gone by then, the element is put back where it was taken.
// BLMOVE and XREADGROUP need nothing: what they take is in the other list, or pending.

// putBack puts back what a blocking call took, by its reply.
func (m *clusterMode) putBack(db int, cmd *command.Command, args [][]byte, reply *protocol.Writer) {
	switch call := undoOf(cmd, args, reply.Drain()); {
	case call == nil:
	case m.srv.splitPause.Closed(): // an event loop must not wait for the split
		m.shards.Go(func() { m.submitUndo(db, call) })
	default:
		m.submitUndo(db, call)
	}
}

func (m *clusterMode) submitUndo(db int, call [][]byte) {
	srv := m.srv
	c := &engine.Call{Call: command.Call{Args: call, DB: srv.ks.View(), Now: srv.clock.Millis(), Settings: srv.settings.Load()}}
	c.Cmd, _ = srv.table.Resolve(call)
	c.DB.Select(db)
	f := srv.log.NewInflight()
	c.Inflight, c.Out = f, f.Out()
	srv.log.Propose(c)
	f.Submit(func() {
		var out protocol.Writer
		f.Complete(&out, func(int, *protocol.Writer, int) {})
		if out.Errors() > 0 {
			srv.logger.Warn("a client disconnected during a blocking pop. The popped element could not be put back and may be lost", "key", string(call[1]), "err", out.LastError())
		}
	})
	m.shards.Flush()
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
