package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// serverCommands are those about the process and its place among others.
func serverCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "TIME", Group: "server", Since: "2.6.0", Complexity: "O(1)",
			Summary: "Returns the node's Unix time as seconds and microseconds.",
			Flags:   admin.AlwaysFlags | command.Fast, Tips: []string{admin.TipVaries},
		}, run: (*session).clock, early: true},
	}
}

func (s *session) clock(c *engine.Call) {
	if !c.Scripted || c.Clock == 0 { // to a script time stands still
		c.Clock = s.srv.clock.Now().UnixMicro()
	}
	c.Out.Array(2)
	c.Out.BulkInt(c.Clock / 1e6)
	c.Out.BulkInt(c.Clock % 1e6)
}
