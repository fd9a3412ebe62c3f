package command

import (
	"math"
	"slices"
	"strconv"
)

// lengthen adds store.DB.TTLLead to n, which is the TTL in the argument at index i. Logs receive the longer TTL, so
// that a replay needs no knowledge of the clock. Absolute times, and TTLs that delete a key or may overflow, are unchanged.
func (c *Call) lengthen(u timeUnit, n int64, i int) int64 {
	lead := c.DB.TTLLead()
	if lead == 0 || !u.relative() || n <= 0 || n > math.MaxInt64/2000 {
		return n
	}
	if u.seconds() {
		lead = (lead + 999) / 1000
	}
	if c.Kept {
		c.Lengthened = slices.Clone(c.Args)
		c.Lengthened[i] = strconv.AppendInt(nil, n+lead, 10)
	}
	return n + lead
}

// KeptArgs returns the arguments for a log, unless Instead replaces them.
func (c *Call) KeptArgs() [][]byte {
	if c.Lengthened != nil {
		return c.Lengthened
	}
	return c.Args
}

// deadlineIn returns the end of a duration of ms that starts now. The caller must log the result, not the duration.
func (c *Call) deadlineIn(ms int64) int64 { return c.Now + c.DB.TTLLead() + ms }
