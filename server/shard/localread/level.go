package localread

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// Unless the client has chosen a consistency level, a read uses that of its keys' prefix (PREFIX SET). A node without a
// replica knows no prefixes and forwards the read to the leader, which satisfies every level.

// ApplyPrefixLevel sets c.Age to the level of its keys' prefixes, if they all agree. The returned function restores it.
func (r *Reader) ApplyPrefixLevel(c *engine.Call) (back func()) {
	was := c.Age
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	for i, key := range c.Keys {
		age, ok := r.host.Keyspace.AgeOf(c.DB.Index(), key)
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

// QuickStale serves a potential write that changes nothing, such as LEASE of a fresh value, as a stale read. If it
// returns false, it has had no effect.
func (r *Reader) QuickStale(c *engine.Call) bool {
	if r.host.Keyspace.Leveled() && !c.Chosen && !fillsNearCache(c.Args) {
		defer r.ApplyPrefixLevel(c)()
	}
	if c.Age == command.Newest || c.Age == command.ByLease {
		return false
	}
	return r.lookStale(c, (*engine.Engine).Quick)
}
