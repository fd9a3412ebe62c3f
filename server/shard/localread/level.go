package localread

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// A read whose client has not chosen how old its answer may be is of the level that is
// said of its keys' prefix: see PREFIX SET. Of a partition that this node does not
// have it knows no prefix, and the leader answers, which is good for any level.

// ApplyPrefixLevel gives a read the age that its keys' prefixes allow: of several keys the one that
// suits all, which is the newest unless all say the same. What it returns takes that back.
func (r *Reader) ApplyPrefixLevel(c *engine.Call) (back func()) {
	was := c.Age
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	for i, key := range c.Keys {
		age, ok := r.host.Keyspace.AgeOf(key)
		if !ok || i > 0 && command.Age(age) != c.Age {
			c.Age = was
			break
		}
		c.Age = command.Age(age)
	}
	return func() { c.Age = was }
}

// fillsNearCache reports whether a LEASE has the option TAGS. Its client keeps the value until INVALIDATIONS
// reports a change, and a stale value's change may have been reported already.
func fillsNearCache(args [][]byte) bool {
	return slices.ContainsFunc(args[2:], func(arg []byte) bool { return bytes.EqualFold(arg, []byte("TAGS")) })
}

// QuickStale answers a call that may write, if it changes nothing and may see what this node
// has: LEASE of a value that is fresh here. False: it has left no trace.
func (r *Reader) QuickStale(c *engine.Call) bool {
	if r.host.Keyspace.Leveled() && !c.Chosen && !fillsNearCache(c.Args) {
		defer r.ApplyPrefixLevel(c)()
	}
	if c.Age == command.Newest || c.Age == command.ByLease {
		return false
	}
	return r.lookStale(c, (*engine.Engine).Quick)
}
