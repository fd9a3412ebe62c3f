package server

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// commandCommands is COMMAND: the table tells about itself.
func commandCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "COMMAND", Group: "server", Since: "2.8.13", Complexity: "O(N) where N is the total number of commands",
			Summary: "Describes all commands.",
			Flags:   admin.AlwaysFlags, Arity: -1, Categories: command.CatConnection, Tips: []string{admin.TipVariesOrder},
		}, run: func(s *session, c *engine.Call) { s.srv.table.ReplyAll(c.Out) }, early: true, sub: []local{
			{Command: command.Command{
				Name: "COUNT", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Summary: "Returns the number of commands.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection,
			}, run: func(s *session, c *engine.Call) { s.srv.table.ReplyCount(c.Out) }, early: true},
			{Command: command.Command{
				Name: "DOCS", Group: "server", Since: "7.0.0", Complexity: "O(N) where N is the number of commands to look up",
				Syntax:  "[command-name [command-name ...]]",
				Summary: "Returns the summary and arguments of commands.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection, Tips: []string{admin.TipVariesOrder},
			}, run: func(s *session, c *engine.Call) { s.srv.table.ReplyDocs(c.Out, c.Args[2:]) }, early: true},
			{Command: command.Command{
				Name: "GETKEYS", Group: "server", Since: "2.8.13", Complexity: "O(N) where N is the number of arguments to the command",
				Syntax:  "command [arg [arg ...]]",
				Summary: "Returns the keys that the given command would access.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection,
			}, run: func(s *session, c *engine.Call) { s.srv.table.ReplyGetKeys(c.Out, c.Args[2:]) }, early: true},
			{Command: command.Command{
				Name: "GETKEYSANDFLAGS", Group: "server", Since: "7.0.0", Complexity: "O(N) where N is the number of arguments to the command",
				Syntax:  "command [arg [arg ...]]",
				Summary: "Returns the keys of a command and how it accesses each one.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection,
			}, run: func(s *session, c *engine.Call) { s.srv.table.ReplyGetKeysAndFlags(c.Out, c.Args[2:]) }, early: true},
			{Command: command.Command{
				Name: "INFO", Group: "server", Since: "2.8.13", Complexity: "O(N) where N is the number of commands to look up",
				Syntax:  "[command-name [command-name ...]]",
				Summary: "Returns the arity, flags and key positions of the given commands.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection, Tips: []string{admin.TipVariesOrder},
			}, run: func(s *session, c *engine.Call) { s.srv.table.ReplyInfo(c.Out, c.Args[2:]) }, early: true},
			{Command: command.Command{
				Name: "LIST", Group: "server", Since: "7.0.0", Complexity: "O(N) where N is the total number of commands",
				Syntax:  "[FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]",
				Summary: "Returns the names of commands.",
				Flags:   admin.AlwaysFlags, Categories: command.CatConnection, Tips: []string{admin.TipVariesOrder},
			}, run: func(s *session, c *engine.Call) { s.srv.table.ReplyList(c.Out, c.Args[2:]) }, early: true},
		}},
	}
}
