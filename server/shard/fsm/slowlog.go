package fsm

import (
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// minSlow keeps a low slow log threshold from listing each command again, besides the entry on its client's node.
const minSlow = time.Millisecond

// maxCheapArgs is the number of arguments above which even a command such as MGET is timed.
const maxCheapArgs = 256

// SlowLog receives the slow calls that a replica executes. It may be nil.
type SlowLog func(cmd *command.Command, args [][]byte, took time.Duration)

// BeginCall returns the time to pass to EndCall. It is zero for commands that are too cheap to time.
func (log SlowLog) BeginCall(c *engine.Call) (began time.Time) {
	if log == nil || (c.Cmd.Is(command.Fast) || c.Cmd.Group == "string") && len(c.Args) <= maxCheapArgs {
		return began
	}
	return time.Now()
}

// EndCall reports a call that a replica has executed, if it was slow.
func (log SlowLog) EndCall(c *engine.Call, began time.Time) {
	if began.IsZero() {
		return
	}
	if took := time.Since(began); took >= minSlow {
		log(c.Cmd, c.Args, took)
	}
}
