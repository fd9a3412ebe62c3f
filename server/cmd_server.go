package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// serverCommands are those about the process and its place among others.
func serverCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "BGREWRITEAOF", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Rewrites the append-only file in the background.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading,
		}, run: (*session).bgRewriteAOF},
		{Command: command.Command{
			Name: "BGSAVE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "[SCHEDULE]",
			Summary: "Writes a snapshot in the background.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading,
		}, run: (*session).bgSave},
		{Command: command.Command{
			Name: "LASTSAVE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Returns the time of the last successful save.",
			Flags:   admin.AlwaysFlags | command.Fast, Categories: command.CatAdmin | command.CatDangerous, Tips: []string{admin.TipVaries},
		}, run: (*session).lastSave},
		{Command: command.Command{
			Name: "SAVE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Writes a snapshot and waits for it to complete.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti | command.Unbounded,
		}, run: (*session).save},
		{Command: command.Command{
			Name: "TIME", Group: "server", Since: "2.6.0", Complexity: "O(1)",
			Summary: "Returns the node's Unix time as seconds and microseconds.",
			Flags:   admin.AlwaysFlags | command.Fast, Tips: []string{admin.TipVaries},
		}, run: (*session).clock, early: true},
	}
}

func (s *session) clock(c *engine.Call) {
	if !c.Scripted || c.Clock == 0 { // to a script time stands still
		c.Clock = s.srv.now().UnixMicro()
	}
	c.Out.Array(2)
	c.Out.BulkInt(c.Clock / 1e6)
	c.Out.BulkInt(c.Clock % 1e6)
}
