package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/invalidations"
)

// readThroughCommands are those of the read-through family that concern the node.
func readThroughCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "HOTKEYS", Group: "read-through", Since: "7.2.0", Complexity: "O(1)",
			Syntax: "[COUNT count | RESET | GET | STOP | START METRICS metrics [CPU] [NET] [COUNT count] [DURATION seconds] [SAMPLE ratio]" +
				" [SLOTS numslots slot [slot ...]]]",
			Summary: "Reports the keys with the most accesses, CPU time or network traffic.",
			Notes: []string{
				"HOTKEYS START begins measuring the load on each key. HOTKEYS GET returns the results in the same format as Redis 8.6. If no measurement was started, HOTKEYS GET lists the most frequently accessed keys, as in Valkey 9.2.",
				"While a measurement is running, every command must take a global lock, even if you use the `SAMPLE` option.",
			},
			Flags: admin.Flags, Tips: []string{admin.TipVaries},
		}, run: (*session).hotKeys},
		{Command: command.Command{
			Name: "INVALIDATIONS", Group: "read-through", Since: "7.2.0", Complexity: "O(N) where N is the number of changes since the cursor",
			Syntax:  "[cursor] [COUNT count] [BLOCK milliseconds] [PREFIX prefix [PREFIX prefix ...]] [TAG tag [TAG tag ...]]",
			Summary: "Returns the keys and tags that have changed, so that a client can drop them from its in-process cache.",
			Flags:   command.Read | command.NoScript | command.NoMulti | command.Unbounded, Tips: []string{admin.TipVaries},
		}, run: (*session).invalidations, lingers: true},
	}
}

// mostReaders is how many clients wait for invalidations at a time.
const mostReaders = 4096

func (s *session) invalidations(c *engine.Call) {
	q, err := invalidations.Parse(c.Args[1:], int(s.db.Load()))
	if err != nil {
		c.Out.Error(err)
		return
	}
	if q.Fresh && s.srv.stale.Arm() {
		s.srv.notifier.Await()
	}
	page := s.srv.stale.Read(q)
	page.Reply(c.Out)
}
