package diagnostics

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// moduleCommands declares MODULE. Redis modules are C libraries, which cached cannot load.
func moduleCommands() []admin.Command[Handler] {
	refuse := func(_ Handler, c *engine.Call) { c.Out.Error(errModule) }
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "MODULE", Group: "server", Since: "4.0.0", Complexity: "Depends on subcommand.",
			Summary: "Exists for compatibility; cached does not support modules.",
		}, Subcommands: []admin.Command[Handler]{
			{Command: command.Command{
				Name: "LIST", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Summary: "Returns an empty list, because this server does not support modules.",
				Flags:   command.Admin | command.NoScript, Tips: []string{admin.TipVariesOrder},
			}, Run: func(_ Handler, c *engine.Call) { c.Out.Array(0) }},
			{Command: command.Command{
				Name: "LOAD", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Syntax:  "path [arg [arg ...]]",
				Summary: "Not supported, because this server cannot load C modules.",
				Flags:   command.Admin | command.NoScript | command.NoAsyncLoading,
			}, Run: refuse},
			{Command: command.Command{
				Name: "LOADEX", Group: "server", Since: "7.0.0", Complexity: "O(1)",
				Syntax:  "path [CONFIG name value [CONFIG name value ...]] [ARGS arg [arg ...]]",
				Summary: "Not supported, because this server cannot load C modules.",
				Flags:   command.Admin | command.NoScript | command.NoAsyncLoading,
			}, Run: refuse},
			{Command: command.Command{
				Name: "UNLOAD", Group: "server", Since: "4.0.0", Complexity: "O(1)",
				Syntax:  "name",
				Summary: "Not supported, because this server has no modules.",
				Flags:   command.Admin | command.NoScript | command.NoAsyncLoading,
			}, Run: refuse},
		}},
	}
}
