package debugcmd

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// Commands returns the rows of DEBUG.
func Commands() []admin.Command[Handler] {
	ok := func(_ Handler, c *engine.Call) { c.Out.OK() }
	debug := admin.Command[Handler]{Command: command.Command{
		Name: "DEBUG", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
		Summary: "Provides operations for testing and debugging.",
		Flags:   admin.Flags | command.Protected,
	}, Subcommands: []admin.Command[Handler]{
		{Command: command.Command{
			Name: "CHANGE-REPL-ID", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Accepted for compatibility; has no effect.",
			Flags:   admin.Flags | command.Protected,
		}, Run: ok},
		{Command: command.Command{
			Name: "DIGEST", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Returns a checksum of all data on this node.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, Run: Handler.digest},
		{Command: command.Command{
			Name: "DIGEST-VALUE", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "key [key ...]",
			Summary: "Returns a checksum of each given key's value.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, Run: Handler.digestValue},
		{Command: command.Command{
			Name: "ERROR", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "text",
			Summary: "Returns the given text as an error.",
			Flags:   admin.Flags | command.Protected,
		}, Run: Handler.replyError},
		{Command: command.Command{
			Name: "LOADAOF", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Empties all databases and reloads the append-only file.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, Run: Handler.loadAOF},
		{Command: command.Command{
			Name: "LOG", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "message",
			Summary: "Writes a line to the node's log.",
			Flags:   admin.Flags | command.Protected,
		}, Run: Handler.log},
		{Command: command.Command{
			Name: "OBJECT", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "key",
			Summary: "Describes how a key's value is stored.",
			Flags:   admin.Flags | command.Read | command.Protected | command.Unbounded,
			Keys:    []command.KeySpec{{Flags: command.RO, Index: 2, Step: 1}},
			Run:     object,
		}},
		{Command: command.Command{
			Name: "PANIC", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Triggers a panic in a command handler; the node keeps running.",
			Flags:   admin.Flags | command.Protected,
			Run:     func(*command.Call) { panic("DEBUG PANIC") },
		}},
		{Command: command.Command{
			Name: "LEAK-HEAP", Group: "server", Since: "1.0.0", Complexity: "O(N) where N is the number of megabytes",
			Syntax:  "megabytes",
			Summary: "Holds this much memory on the Go heap, in place of any earlier leak, to test the memory limit.",
			Flags:   admin.Flags | command.Protected,
		}, Run: Handler.leak},
		{Command: command.Command{
			Name: "PAUSE-CRON", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "<0 | 1>",
			Summary: "Pauses or resumes background tasks.",
			Flags:   admin.Flags | command.Protected,
		}, Run: Handler.pauseCron},
		{Command: command.Command{
			Name: "POPULATE", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "count [prefix] [size]",
			Summary: "Creates the given number of string keys for testing, named prefix:0, prefix:1 and so on.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, Run: Handler.populate},
		{Command: command.Command{
			Name: "PROTOCOL", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "type",
			Summary: "Returns a sample reply of the given RESP type.",
			Flags:   admin.Flags | command.Protected,
		}, Run: Handler.sampleReply, Traits: admin.ScriptableInTests},
		{Command: command.Command{
			Name: "QUICKLIST-PACKED-THRESHOLD", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "size",
			Summary: "Accepted for compatibility; has no effect on how lists are stored.",
			Flags:   admin.Flags | command.Protected,
		}, Run: ok},
		{Command: command.Command{
			Name: "RELOAD", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "[NOSAVE] [NOFLUSH] [MERGE]",
			Summary: "Saves all databases and reloads them.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, Run: Handler.reload},
		{Command: command.Command{
			Name: "REPLICATE", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "argument [argument ...]",
			Summary: "Sends a command verbatim to the replicas of a standalone node.",
			Flags:   admin.Flags | command.Protected,
		}, Run: Handler.replicate},
		{Command: command.Command{
			Name: "SET-ACTIVE-EXPIRE", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "<0 | 1>",
			Summary: "Turns background deletion of expired keys on or off.",
			Flags:   admin.Flags | command.Protected,
		}, Run: Handler.activeExpire},
		{Command: command.Command{
			Name: "SET-DISABLE-DENY-SCRIPTS", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "<0 | 1>",
			Summary: "Lets scripts call some commands that are normally denied, such as CLIENT LIST.",
			Flags:   admin.Flags | command.Protected,
		}, Run: Handler.openScripts},
		{Command: command.Command{
			Name: "SET-SKIP-CHECKSUM-VALIDATION", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "<0 | 1>",
			Summary: "Accepted for compatibility; checksums are always verified.",
			Flags:   admin.Flags | command.Protected,
		}, Run: ok},
		{Command: command.Command{
			Name: "SLEEP", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  "seconds",
			Summary: "Blocks this connection for the given time.",
			Flags:   admin.Flags | command.Protected | command.Unbounded,
		}, Run: Handler.sleep, Traits: admin.ScriptableInTests},
		{Command: command.Command{
			Name: "STRINGMATCH-TEST", Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Summary: "Accepted for compatibility; has no effect.",
			Flags:   admin.Flags | command.Protected,
		}, Run: ok},
	}}
	for _, r := range unsupported {
		debug.Subcommands = append(debug.Subcommands, admin.Command[Handler]{Command: command.Command{
			Name: r.name, Group: "server", Since: "1.0.0", Complexity: "Depends on subcommand.",
			Syntax:  r.syntax,
			Summary: "Not supported; always returns an error.",
			Flags:   admin.Flags | command.Protected,
		}, Run: func(_ Handler, c *engine.Call) { c.Out.Error(r.why) }})
	}
	slices.SortFunc(debug.Subcommands, func(a, b admin.Command[Handler]) int { return strings.Compare(a.Name, b.Name) })
	return []admin.Command[Handler]{debug}
}

// unsupported lists the subcommands of Redis's DEBUG that always fail here.
var unsupported = []struct {
	name, syntax string
	why          error
}{
	{"ASSERT", "", errNoCrash},
	{"CLIENT-EVICTION", "", errNoPools},
	{"CLUSTERLINK", "argument [argument ...]", errNoClusterLink},
	{"CONFIG-REWRITE-FORCE-ALL", "", errNoForcedRewrite},
	{"CRASH-AND-RECOVER", "[milliseconds]", errNoCrash},
	{"DROP-CLUSTER-PACKET-FILTER", "packet-type", errNoClusterLink},
	{"HTSTATS", "dbid", errNoHashTable},
	{"HTSTATS-KEY", "key", errNoHashTable},
	{"LEAK", "string", errNoCrash},
	{"LISTPACK", "key", errNoListpack},
	{"MALLCTL", "key [value]", errNoMalloc},
	{"MALLCTL-STR", "key [value]", errNoMalloc},
	{"OOM", "", errNoCrash},
	{"QUICKLIST", "key [<0 | 1>]", errNoListpack},
	{"REPLYBUFFER", "argument [argument ...]", errNoReplyBuffer},
	{"RESTART", "[milliseconds]", errNoCrash},
	{"SDSLEN", "key", errNoListpack},
	{"SEGFAULT", "", errNoCrash},
	{"STRUCTSIZE", "", errNoListpack},
}
