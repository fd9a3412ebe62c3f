package mirror

import (
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard"
)

// refusal is an error that the other cluster has answered.
type refusal string

func (r refusal) Error() string { return "the target replied: " + string(r) }

// lasting tells whether the other cluster will never take what it has refused so.
func (r refusal) lasting() bool {
	return r == refusal(command.ErrBadFormat) || r == refusal(command.ErrPayload) || r == refusal(command.ErrMirrorMemory) ||
		r == refusal(protocol.ErrTooLong) || shard.IsLongWrite(string(r))
}

// partial reports whether the target may accept other keys or databases. Any other error ends the link.
func (r refusal) partial() bool {
	return strings.HasPrefix(string(r), "OOM ") || strings.HasPrefix(string(r), "NOPERM ") || r == refusal(protocol.ErrDBIndex)
}
