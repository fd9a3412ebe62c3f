package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

// longestAge is the largest bound that a client may ask for, ms: a day.
const longestAge = 24 * 60 * 60 * 1000

// mayBeOld sets how old the state may be that the session's reads see, from this
// command on.
func (s *session) mayBeOld(c *engine.Call, age command.Age) {
	s.age, c.Age = age, age
	s.chose, c.Chosen = true, true
}

// clientConsistency sets how old the state may be that this connection's reads see. A
// node that is alone has but one state.
func (s *session) clientConsistency(c *engine.Call) {
	age, bounded := command.Newest, false
	switch level := c.Args[2]; {
	case argv.Is(level, "LINEARIZABLE"):
	case argv.Is(level, "LEASE"):
		age = command.ByLease
	case argv.Is(level, "LOCAL"):
		age = command.AnyAge
	case argv.Is(level, "BOUNDED"):
		bounded = true
	default:
		c.Out.Error(errConsistency)
		return
	}
	if bounded != (len(c.Args) == 4) {
		c.Out.Error(errConsistency)
		return
	}
	if bounded {
		n, ok := protocol.ParseInt(c.Args[3])
		if !ok || n < 1 || n > longestAge {
			c.Out.Error(errBound)
			return
		}
		age = command.Age(n)
	}
	s.mayBeOld(c, age)
	c.Out.OK()
}
