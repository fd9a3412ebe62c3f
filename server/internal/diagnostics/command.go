package diagnostics

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// commandCommands declares COMMAND, which describes the command table.
func commandCommands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "COMMAND", Group: "server", Since: "2.8.13", Complexity: "O(N) where N is the total number of commands",
			Summary: "Describes all commands.",
			Flags:   admin.AlwaysFlags, Arity: -1, Categories: command.CatConnection, Tips: []string{admin.TipVariesOrder},
		}, Run: func(h Handler, c *engine.Call) { h.table.ReplyAll(c.Out) }, Traits: admin.Early, Subcommands: []admin.Command[Handler]{
			{Command: command.Command{
				Name: "COUNT", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Summary: "Returns the number of commands.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection,
			}, Run: func(h Handler, c *engine.Call) { h.table.ReplyCount(c.Out) }, Traits: admin.Early},
			{Command: command.Command{
				Name: "DOCS", Group: "server", Since: "7.0.0", Complexity: "O(N) where N is the number of commands to look up",
				Syntax:  "[command-name [command-name ...]]",
				Summary: "Returns the summary and arguments of commands.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection, Tips: []string{admin.TipVariesOrder},
			}, Run: func(h Handler, c *engine.Call) { h.table.ReplyDocs(c.Out, c.Args[2:]) }, Traits: admin.Early},
			{Command: command.Command{
				Name: "GETKEYS", Group: "server", Since: "2.8.13", Complexity: "O(N) where N is the number of arguments to the command",
				Syntax:  "command [arg [arg ...]]",
				Summary: "Returns the keys that the given command would access.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection,
			}, Run: func(h Handler, c *engine.Call) { h.table.ReplyGetKeys(c.Out, c.Args[2:]) }, Traits: admin.Early},
			{Command: command.Command{
				Name: "GETKEYSANDFLAGS", Group: "server", Since: "7.0.0", Complexity: "O(N) where N is the number of arguments to the command",
				Syntax:  "command [arg [arg ...]]",
				Summary: "Returns the keys that a given command would access, each with flags for the type of access.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection,
			}, Run: func(h Handler, c *engine.Call) { h.table.ReplyGetKeysAndFlags(c.Out, c.Args[2:]) }, Traits: admin.Early},
			{Command: command.Command{
				Name: "INFO", Group: "server", Since: "2.8.13", Complexity: "O(N) where N is the number of commands to look up",
				Syntax:  "[command-name [command-name ...]]",
				Summary: "Returns the arity, flags and key positions of the given commands.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection, Tips: []string{admin.TipVariesOrder},
			}, Run: func(h Handler, c *engine.Call) { h.table.ReplyInfo(c.Out, c.Args[2:]) }, Traits: admin.Early},
			{Command: command.Command{
				Name: "LIST", Group: "server", Since: "7.0.0", Complexity: "O(N) where N is the total number of commands",
				Syntax:  "[FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]",
				Summary: "Returns the names of commands.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection, Tips: []string{admin.TipVariesOrder},
			}, Run: func(h Handler, c *engine.Call) { h.table.ReplyList(c.Out, c.Args[2:]) }, Traits: admin.Early},
		}},
	}
}
