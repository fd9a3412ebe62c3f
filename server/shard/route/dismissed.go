package route

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A client that was disconnected or has timed out repeats its write on another connection, and continues with newer
// writes. A later attempt of the first write would overwrite them.

// isDismissed reports whether a write must not be sent because its client has given up on it. Blocking
// calls are cancelled instead.
func (b *batch) isDismissed() bool {
	var client command.Claim
	if b.tx != nil {
		client = b.tx.Attempt.Claim
	} else if b.inflight != nil {
		client = b.inflight.recipient
	}
	return hasWrites(b) && !b.Has(wire.FlagBlocks) && client != nil && client.Dismissed()
}

// dismiss ends a write instead of its next attempt. If it may have popped an element, finish looks up its reply.
func (rt *Router) dismiss(b *batch) {
	if b.maybeLogged {
		rt.fail(b, host.ErrUnknownOutcome)
	} else {
		rt.fail(b, host.ErrDown)
	}
}
