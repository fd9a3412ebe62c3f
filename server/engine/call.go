package engine

import (
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
)

// Call is a call of a command with what the engine and the log know of it. Its handler gets the
// command.Call in it alone.
type Call struct {
	command.Call
	command.Caller

	Ticket   any      // by what the engine knows the call while it waits
	Inflight any      // what the log has in flight for the caller; nil: it waits
	Keys     [][]byte // scratch of the engine and the log

	// Writes are the client's earlier writes. It may be nil.
	Writes WriteHistory

	// StrictKeys selects the keys that behave as on one server, whatever their partitions. It may be nil.
	StrictKeys *layout.Rules

	// ReplyUnused is set if a script ignores the reply unless it is an error.
	ReplyUnused bool

	// Silent makes Replay drop the events, because they were sent when the call first ran.
	Silent bool

	// ReleaseArgs, if set, is called when the log has replaced Args with a copy of its own. The copy is in one buffer,
	// which ReleaseArgs must keep with bufpool.Retain if it needs Args after the call.
	ReleaseArgs func()
}
