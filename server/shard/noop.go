package shard

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/scatter"
)

// A write that changes nothing, such as DEL of an absent key, is a linearizable read of its keys.
//
// Only the client's node takes this path, and only before the write has a sequence number. A leader cannot
// take it for a forwarded write, because that may be a retry whose first copy is committed before or after it.

// mayBeNoOp reports whether a call is worth checking with answerNoOp.
func (l *Log) mayBeNoOp(c *engine.Call) bool {
	if c.Cmd.NoOp == command.NeverNoOp || c.Cmd.NoOpIf(c.Args) == command.NeverNoOp {
		return false
	}
	// Like Redis, a full cluster refuses a command that may need memory, even if it would change nothing.
	return !c.Cmd.Is(command.DenyOOM) || !l.host.Keyspace.Bounded() && !l.AnyFull()
}

// answerNoOp replies to a write whose keys are all in partition p, if it changes nothing and this node
// can read the partition now. Otherwise it returns false, and the write must be logged.
func (l *Log) answerNoOp(c *engine.Call, p int) bool {
	pt := l.parts[p]
	if pt.ReadOnly() { // a write that has failed with an unknown outcome is still in the log
		return false
	}
	if pt.others.Load() || pt.mirrors.Load() != nil { // another cluster may have a key that is absent here
		if c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0]); slices.ContainsFunc(c.Keys, l.mayHaveMark) {
			return false
		}
	}
	age := c.Age
	c.Age = command.Newest // the connection's consistency level does not apply to writes
	done := l.lookHere(c, p, (*engine.Engine).RunIfNoOp)
	c.Age = age
	return done
}

// dropNoOpParts removes the parts of a split write that change nothing, and returns the arguments of the
// others. Each removed part would have added 0 to the reply.
func (l *Log) dropNoOpParts(c *engine.Call, g *scatter.Gather, args [][][]byte) [][][]byte {
	whole, mark, n := c.Args, c.Out.Mark(), 0
	for at, part := range g.Parts {
		if c.Args = args[at]; !l.answerNoOp(c, part.Partition) {
			g.Parts[n], args[n] = part, args[at]
			n++
		}
		c.Out.Truncate(mark)
	}
	c.Args, g.Parts = whole, g.Parts[:n]
	return args[:n]
}
