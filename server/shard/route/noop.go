package route

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/scatter"
)

// A write that changes nothing, such as DEL of an absent key, is a linearizable read of its keys.
//
// Only the client's node takes this path, and only before the write has a sequence number. A leader cannot
// take it for a forwarded write, because that may be a retry whose first copy is committed before or after it.

// mayBeNoOp reports whether a call is worth checking with AnswerNoOp.
func (rt *Router) mayBeNoOp(c *engine.Call) bool {
	if c.Cmd.NoOp == command.NeverNoOp || c.Cmd.NoOpIf(c.Args) == command.NeverNoOp {
		return false
	}
	// Like Redis, a full cluster refuses a command that may need memory, even if it would change nothing.
	return !c.Cmd.Is(command.DenyOOM) || !rt.host.Keyspace.Bounded() && !rt.memory.AnyFull()
}

// dropNoOpParts removes the parts of a split write that change nothing, and returns the arguments of the
// others. Each removed part would have added 0 to the reply.
func (rt *Router) dropNoOpParts(c *engine.Call, g *scatter.Gather, args [][][]byte) [][][]byte {
	whole, mark, n := c.Args, c.Out.Mark(), 0
	for at, part := range g.Parts {
		if c.Args = args[at]; !rt.reads.AnswerNoOp(c, part.Partition) {
			g.Parts[n], args[n] = part, args[at]
			n++
		}
		c.Out.Truncate(mark)
	}
	c.Args, g.Parts = whole, g.Parts[:n]
	return args[:n]
}
