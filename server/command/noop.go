package command

import "github.com/cachedserver/cached/server/store"

// NoOp is the condition under which a write is certain to change nothing. A cluster serves such a call
// like a read, without a log entry. A call that does not meet the condition may still change nothing.
type NoOp uint8

// The conditions.
const (
	NeverNoOp      NoOp = iota
	ifAbsent            // none of the keys exists
	ifSourceAbsent      // the first argument is a key that does not exist
	ifExists            // the first argument is a key that exists
	ifSetRefused        // the NX or XX option of SET is not met
)

// NoOpIf returns the condition for a call with these arguments.
func (c *Command) NoOpIf(args [][]byte) NoOp {
	if c.NoOp != ifSetRefused {
		return c.NoOp
	}
	condition := NeverNoOp
	for _, a := range args[3:] {
		switch {
		case equalFold(a, "NX"):
			condition = ifExists
		case equalFold(a, "XX"):
			condition = ifAbsent
		case equalFold(a, "GET"): // the reply may need memory
			return NeverNoOp
		}
	}
	if condition != NeverNoOp && comparesInSet(args) { // the word may be the value to compare with
		return NeverNoOp
	}
	return condition
}

// IsNoOp reports whether the call meets its NoOp condition. keys are the call's keys, and must be locked.
func (c *Call) IsNoOp(keys [][]byte) bool {
	switch c.Cmd.NoOpIf(c.Args) {
	case ifAbsent:
		for _, key := range keys {
			if c.DB.Presence(key) != store.Vacant {
				return false
			}
		}
		return len(keys) > 0
	case ifSourceAbsent:
		return c.DB.Presence(c.Args[1]) == store.Vacant
	case ifExists:
		return c.DB.Presence(c.Args[1]) == store.Live
	}
	return false
}
