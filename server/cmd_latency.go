package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/stats"
)

// latencyCommands are LATENCY: which events took long.
func latencyCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "LATENCY", Group: "server", Since: "2.8.13", Complexity: "Depends on subcommand.",
			Summary: "Inspects recorded latency spikes.",
		}, sub: []local{
			{Command: command.Command{
				Name: "DOCTOR", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Summary: "Explains the recorded latency spikes.",
				Flags:   admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, run: (*session).latencyDoctor},
			{Command: command.Command{
				Name: "GRAPH", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Syntax:  "event",
				Summary: "Draws a text chart of an event's latency.",
				Flags:   admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, run: (*session).latencyGraph},
			{Command: command.Command{
				Name: "HISTOGRAM", Group: "server", Since: "7.0.0",
				Complexity: "O(N) where N is the number of commands reported",
				Syntax:     "[command [command ...]]",
				Summary:    "Returns a latency histogram for each command.",
				Flags:      admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, run: (*session).latencyHistogram},
			{Command: command.Command{
				Name: "HISTORY", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Syntax:  "event",
				Summary: "Returns an event's latency samples with timestamps.",
				Flags:   admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, run: (*session).latencyHistory},
			{Command: command.Command{
				Name: "LATEST", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Summary: "Returns each event's latest and highest latency.",
				Flags:   admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, run: (*session).latencyLatest},
			{Command: command.Command{
				Name: "RESET", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Syntax:  "[event [event ...]]",
				Summary: "Clears the latency samples of the given events, or of all events.",
				Flags:   admin.Flags, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, run: (*session).latencyReset},
		}},
	}
}

func (s *session) latencyDoctor(c *engine.Call) {
	c.Out.Verbatim("txt", s.srv.stats.Latency.Doctor())
}

func (s *session) latencyGraph(c *engine.Call) {
	text, ok := s.srv.stats.Latency.Graph(string(c.Args[2]), c.Now/1000)
	if !ok {
		c.Out.Error(errNoSamples(c.Args[2]))
		return
	}
	c.Out.Verbatim("txt", text)
}

func (s *session) latencyLatest(c *engine.Call) {
	events := s.srv.stats.Latency.Events()
	c.Out.Array(len(events))
	for _, e := range events {
		c.Out.Array(4)
		c.Out.BulkString(e.Name)
		c.Out.Int(e.Latest.Time)
		c.Out.Int(e.Latest.Ms)
		c.Out.Int(e.Max)
	}
}

func (s *session) latencyHistory(c *engine.Call) {
	spikes := s.srv.stats.Latency.History(string(c.Args[2]))
	c.Out.Array(len(spikes))
	for _, p := range spikes {
		c.Out.Array(2)
		c.Out.Int(p.Time)
		c.Out.Int(p.Ms)
	}
}

func (s *session) latencyReset(c *engine.Call) {
	c.Out.Int(int64(s.srv.stats.Latency.Reset(argv.Strings(c.Args[2:])...)))
}

// latencyHistogram answers for all commands, or for those named and their
// subcommands; names that nobody has are left out.
func (s *session) latencyHistogram(c *engine.Call) {
	var list []*command.Command
	for _, name := range c.Args[2:] {
		if cmd := s.srv.table.Find(string(name)); cmd != nil {
			list = append(append(list, cmd), cmd.Subs()...)
		}
	}
	if len(c.Args) == 2 {
		list = s.srv.table.All()
	}
	mark, n := c.Out.Deferred(), 0
	for _, cmd := range list {
		if h := s.srv.stats.Histogram(cmd.ID()); h != nil {
			c.Out.BulkString(cmd.FullName())
			writeHistogram(c.Out, h)
			n++
		}
	}
	c.Out.FillMap(mark, n)
}

func writeHistogram(out *protocol.Writer, h *stats.Histogram) {
	points := h.Cumulative()
	out.Map(2)
	out.BulkString("calls")
	out.Uint(h.Count())
	out.BulkString("histogram_usec")
	out.Map(len(points))
	for _, p := range points {
		out.Uint(p.Usec)
		out.Uint(p.Count)
	}
}
