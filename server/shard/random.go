package shard

import "github.com/cachedserver/cached/server/command"

// seedStep separates the seeds of an entry's commands, and is part of the log format. It equals the step of
// command.Rand, so each command's sequence is that of the previous command without its first number.
const seedStep = 0x9e3779b97f4a7c15

// newSeed returns the seed of an independent sequence, for an entry or for a call outside the log.
func (l *Log) newSeed() uint64 {
	r := command.NewRand(l.seed.Add(seedStep))
	return r.Uint64()
}

// forkRand gives a command of an entry an independent sequence, unless all replicas must draw the same numbers
// for it. Such writes draw at most one number per key, so they are unbiased without a fork.
func forkRand(c *command.Call) {
	if !c.Cmd.Is(command.Write) || c.Cmd.Is(command.Chooses) { // SPOP is logged as its effects
		c.Rand = c.Rand.Fork()
	}
}
