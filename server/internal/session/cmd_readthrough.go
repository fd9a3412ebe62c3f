package session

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
			Name: "INVALIDATIONS", Group: "read-through", Since: "7.2.0", Complexity: "O(N) where N is the number of changes since the cursor",
			Syntax:  "[cursor] [COUNT count] [BLOCK milliseconds] [PREFIX prefix [PREFIX prefix ...]] [TAG tag [TAG tag ...]]",
			Summary: "Lists the keys and tags that have changed since the given cursor.",
			Notes:   []string{"Clients use this list to remove outdated values from their in-process caches."},
			Flags:   command.Read | command.NoScript | command.NoMulti | command.Unbounded, Tips: []string{admin.TipVaries},
		}, run: (*session).invalidations, lingers: true},
	}
}

// mostReaders is how many clients wait for invalidations at a time.
const mostReaders = 4096

func (s *session) invalidations(c *engine.Call) {
	q, err := invalidations.Parse(c.Args[1:], s.caller.DB(), &s.push)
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
