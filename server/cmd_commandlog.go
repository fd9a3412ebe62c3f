package server

import (
	"math"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/stats"
)

// logCommands are SLOWLOG, and COMMANDLOG with its three logs: the slow log, and those of large requests
// and large replies.
func logCommands() []local {
	const flags, kind = admin.AlwaysFlags | command.Admin, "<SLOW | LARGE-REQUEST | LARGE-REPLY>"
	return []local{
		{Command: command.Command{
			Name: "COMMANDLOG", Group: "server", Since: "8.1.0", Family: "Valkey", Complexity: "Depends on subcommand.",
			Summary: "Inspects the logs of slow commands, large requests and large replies.",
		}, sub: []local{
			{Command: command.Command{
				Name: "GET", Group: "server", Since: "8.1.0", Family: "Valkey", Complexity: "O(N) where N is the number of entries returned",
				Syntax:  "count " + kind,
				Summary: "Returns recent entries from the command log.",
				Notes:   []string{"Each entry has an ID, timestamp, measured value, arguments, client address and client name. In the SLOW log, the measured value is a duration in microseconds. In the other logs, it is a size in bytes."},
				Flags:   flags, Tips: []string{admin.TipAllNodes, admin.TipVaries},
			}, run: ofLog((*session).commandlogGet)},
			{Command: command.Command{
				Name: "LEN", Group: "server", Since: "8.1.0", Family: "Valkey", Complexity: "O(1)",
				Syntax:  kind,
				Summary: "Returns the number of entries in the command log.",
				Flags:   flags, Tips: []string{admin.TipAllNodes, admin.TipSum, admin.TipVaries},
			}, run: ofLog(func(_ *session, c *engine.Call, log *stats.CommandLog) { c.Out.Int(int64(log.Len())) })},
			{Command: command.Command{
				Name: "RESET", Group: "server", Since: "8.1.0", Family: "Valkey", Complexity: "O(N) where N is the number of entries",
				Syntax:  kind,
				Summary: "Clears the given command log.",
				Flags:   flags, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, run: ofLog(func(_ *session, c *engine.Call, log *stats.CommandLog) {
				log.Reset()
				c.Out.OK()
			})},
		}},
		{Command: command.Command{
			Name: "SLOWLOG", Group: "server", Since: "2.2.12", Complexity: "Depends on subcommand.",
			Summary: "Inspects the log of slow commands.",
		}, sub: []local{
			{Command: command.Command{
				Name: "GET", Group: "server", Since: "2.2.12", Complexity: "O(N) where N is the number of entries returned",
				Syntax:  "[count]",
				Summary: "Returns recent slow commands.",
				Notes:   []string{"Each entry has an ID, timestamp, duration in microseconds, arguments, client address and client name."},
				Flags:   admin.AlwaysFlags | command.Admin, Tips: []string{admin.TipVaries, admin.TipAllNodes},
			}, run: (*session).slowlogGet},
			{Command: command.Command{
				Name: "LEN", Group: "server", Since: "2.2.12", Complexity: "O(1)",
				Summary: "Returns the number of entries in the slow log.",
				Flags:   admin.AlwaysFlags | command.Admin, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSum},
			}, run: (*session).slowlogLen},
			{Command: command.Command{
				Name: "RESET", Group: "server", Since: "2.2.12", Complexity: "O(N) where N is the number of entries in the slowlog",
				Summary: "Clears the slow log.",
				Flags:   admin.AlwaysFlags | command.Admin, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, run: (*session).slowlogReset},
		}},
	}
}

// ofLog has a subcommand of COMMANDLOG know the log that its last argument names.
func ofLog(run func(*session, *engine.Call, *stats.CommandLog)) func(*session, *engine.Call) {
	return func(s *session, c *engine.Call) {
		st := s.srv.stats
		switch kind := c.Args[len(c.Args)-1]; {
		case argv.Is(kind, "SLOW"):
			run(s, c, &st.Slowlog)
		case argv.Is(kind, "LARGE-REQUEST"):
			run(s, c, &st.LargeRequests)
		case argv.Is(kind, "LARGE-REPLY"):
			run(s, c, &st.LargeReplies)
		default:
			c.Out.Error(errLogKind)
		}
	}
}

func (s *session) commandlogGet(c *engine.Call, log *stats.CommandLog) { replyLog(c, log, c.Args[2]) }

func (s *session) slowlogGet(c *engine.Call) {
	if len(c.Args) > 3 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	if len(c.Args) == 2 {
		replyLog(c, &s.srv.stats.Slowlog, []byte("10"))
		return
	}
	replyLog(c, &s.srv.stats.Slowlog, c.Args[2])
}

// replyLog replies the last entries of a log, as many as count says; -1: all.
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

func (s *session) slowlogLen(c *engine.Call) { c.Out.Int(int64(s.srv.stats.Slowlog.Len())) }

func (s *session) slowlogReset(c *engine.Call) {
	s.srv.stats.Slowlog.Reset()
	c.Out.OK()
}
