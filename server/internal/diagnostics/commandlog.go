package diagnostics

import (
	"math"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/stats"
)

// logCommands declares SLOWLOG and COMMANDLOG. COMMANDLOG reads the slow log too, and the logs of
// large requests and large replies.
func logCommands() []admin.Command[Handler] {
	const flags, kind = admin.AlwaysFlags | command.Admin, "<SLOW | LARGE-REQUEST | LARGE-REPLY>"
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "COMMANDLOG", Group: "server", Since: "8.1.0", Family: "Valkey", Complexity: "Depends on subcommand.",
			Summary: "Inspects the logs of slow commands, large requests and large replies.",
		}, Subcommands: []admin.Command[Handler]{
			{Command: command.Command{
				Name: "GET", Group: "server", Since: "8.1.0", Family: "Valkey", Complexity: "O(N) where N is the number of entries returned",
				Syntax:  "count " + kind,
				Summary: "Returns recent entries from the command log.",
				Notes:   []string{"Each entry has an ID, timestamp, measured value, arguments, client address and client name. In the SLOW log, the measured value is a duration in microseconds. In the other logs, it is a size in bytes."},
				Flags:   flags, Tips: []string{admin.TipAllNodes, admin.TipVaries},
			}, Run: withLog(Handler.commandlogGet)},
			{Command: command.Command{
				Name: "LEN", Group: "server", Since: "8.1.0", Family: "Valkey", Complexity: "O(1)",
				Syntax:  kind,
				Summary: "Returns the number of entries in the command log.",
				Flags:   flags, Tips: []string{admin.TipAllNodes, admin.TipSum, admin.TipVaries},
			}, Run: withLog(func(_ Handler, c *engine.Call, log *stats.CommandLog) { c.Out.Int(int64(log.Len())) })},
			{Command: command.Command{
				Name: "RESET", Group: "server", Since: "8.1.0", Family: "Valkey", Complexity: "O(N) where N is the number of entries",
				Syntax:  kind,
				Summary: "Clears the given command log.",
				Flags:   flags, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, Run: withLog(func(_ Handler, c *engine.Call, log *stats.CommandLog) {
				log.Reset()
				c.Out.OK()
			})},
		}},
		{Command: command.Command{
			Name: "SLOWLOG", Group: "server", Since: "2.2.12", Complexity: "Depends on subcommand.",
			Summary: "Inspects the log of slow commands.",
		}, Subcommands: []admin.Command[Handler]{
			{Command: command.Command{
				Name: "GET", Group: "server", Since: "2.2.12", Complexity: "O(N) where N is the number of entries returned",
				Syntax:  "[count]",
				Summary: "Returns recent slow commands.",
				Notes:   []string{"Each entry has an ID, timestamp, duration in microseconds, arguments, client address and client name."},
				Flags:   admin.AlwaysFlags | command.Admin, Tips: []string{admin.TipVaries, admin.TipAllNodes},
			}, Run: Handler.slowlogGet},
			{Command: command.Command{
				Name: "LEN", Group: "server", Since: "2.2.12", Complexity: "O(1)",
				Summary: "Returns the number of entries in the slow log.",
				Flags:   admin.AlwaysFlags | command.Admin, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSum},
			}, Run: Handler.slowlogLen},
			{Command: command.Command{
				Name: "RESET", Group: "server", Since: "2.2.12", Complexity: "O(N) where N is the number of entries in the slowlog",
				Summary: "Clears the slow log.",
				Flags:   admin.AlwaysFlags | command.Admin, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, Run: Handler.slowlogReset},
		}},
	}
}

// withLog passes a COMMANDLOG subcommand the log that its last argument names.
func withLog(run func(Handler, *engine.Call, *stats.CommandLog)) func(Handler, *engine.Call) {
	return func(h Handler, c *engine.Call) {
		st := h.stats
		switch kind := c.Args[len(c.Args)-1]; {
		case argv.Is(kind, "SLOW"):
			run(h, c, &st.Slowlog)
		case argv.Is(kind, "LARGE-REQUEST"):
			run(h, c, &st.LargeRequests)
		case argv.Is(kind, "LARGE-REPLY"):
			run(h, c, &st.LargeReplies)
		default:
			c.Out.Error(errLogKind)
		}
	}
}

func (h Handler) commandlogGet(c *engine.Call, log *stats.CommandLog) { replyLog(c, log, c.Args[2]) }

func (h Handler) slowlogGet(c *engine.Call) {
	if len(c.Args) > 3 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	if len(c.Args) == 2 {
		replyLog(c, &h.stats.Slowlog, []byte("10"))
		return
	}
	replyLog(c, &h.stats.Slowlog, c.Args[2])
}

// replyLog replies with the newest count entries of a log, or with all of them if count is -1.
func replyLog(c *engine.Call, log *stats.CommandLog, count []byte) {
	n, ok := protocol.ParseInt(count)
	if !ok || n < -1 {
		c.Out.Error(errSlowlogCount)
		return
	}
	entries := log.Get(int(min(n, math.MaxInt32)))
	c.Out.Array(len(entries))
	for _, e := range entries {
		c.Out.Array(6)
		c.Out.Int(e.ID)
		c.Out.Int(e.Time)
		c.Out.Int(e.Amount)
		c.Out.Array(len(e.Args))
		for _, a := range e.Args {
			c.Out.BulkString(a)
		}
		c.Out.BulkString(e.Client)
		c.Out.BulkString(e.Name)
	}
}

func (h Handler) slowlogLen(c *engine.Call) { c.Out.Int(int64(h.stats.Slowlog.Len())) }

func (h Handler) slowlogReset(c *engine.Call) {
	h.stats.Slowlog.Reset()
	c.Out.OK()
}
