package shard

import "github.com/cachedserver/cached/server/command"

// forkRand gives a command of an entry an independent sequence, unless all replicas must draw the same numbers
// for it. Such writes draw at most one number per key, so they are unbiased without a fork.
func forkRand(c *command.Call) {
	if !c.Cmd.Is(command.Write) || c.Cmd.Is(command.Chooses) { // SPOP is logged as its effects
		c.Rand = c.Rand.Fork()
	}
}
