package diagnostics

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/stats"
)

// latencyCommands declares LATENCY.
func latencyCommands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "LATENCY", Group: "server", Since: "2.8.13", Complexity: "Depends on subcommand.",
			Summary: "Inspects recorded latency spikes.",
		}, Subcommands: []admin.Command[Handler]{
			{Command: command.Command{
				Name: "DOCTOR", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Summary: "Explains the recorded latency spikes.",
				Flags:   admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, Run: Handler.latencyDoctor},
			{Command: command.Command{
				Name: "GRAPH", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Syntax:  "event",
				Summary: "Draws a text chart of an event's latency.",
				Flags:   admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, Run: Handler.latencyGraph},
			{Command: command.Command{
				Name: "HISTOGRAM", Group: "server", Since: "7.0.0",
				Complexity: "O(N) where N is the number of commands reported",
				Syntax:     "[command [command ...]]",
				Summary:    "Returns a latency histogram for each command.",
				Flags:      admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, Run: Handler.latencyHistogram},
			{Command: command.Command{
				Name: "HISTORY", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Syntax:  "event",
				Summary: "Returns an event's latency samples with timestamps.",
				Flags:   admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, Run: Handler.latencyHistory},
			{Command: command.Command{
				Name: "LATEST", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Summary: "Returns each event's latest and highest latency.",
				Flags:   admin.Flags, Tips: []string{admin.TipVaries, admin.TipAllNodes, admin.TipSpecial},
			}, Run: Handler.latencyLatest},
			{Command: command.Command{
				Name: "RESET", Group: "server", Since: "2.8.13", Complexity: "O(1)",
				Syntax:  "[event [event ...]]",
				Summary: "Clears the latency samples of the given events, or of all events.",
				Flags:   admin.Flags, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
			}, Run: Handler.latencyReset},
		}},
	}
}

func (h Handler) latencyDoctor(c *engine.Call) {
	c.Out.Verbatim("txt", h.stats.Latency.Doctor())
}

func (h Handler) latencyGraph(c *engine.Call) {
	text, ok := h.stats.Latency.Graph(string(c.Args[2]), c.Now/1000)
	if !ok {
		c.Out.Error(errNoSamples(c.Args[2]))
		return
	}
	c.Out.Verbatim("txt", text)
}

func (h Handler) latencyLatest(c *engine.Call) {
	events := h.stats.Latency.Events()
	c.Out.Array(len(events))
	for _, e := range events {
		c.Out.Array(4)
		c.Out.BulkString(e.Name)
		c.Out.Int(e.Latest.Time)
		c.Out.Int(e.Latest.Ms)
		c.Out.Int(e.Max)
	}
}

func (h Handler) latencyHistory(c *engine.Call) {
	spikes := h.stats.Latency.History(string(c.Args[2]))
	c.Out.Array(len(spikes))
	for _, p := range spikes {
		c.Out.Array(2)
		c.Out.Int(p.Time)
		c.Out.Int(p.Ms)
	}
}

func (h Handler) latencyReset(c *engine.Call) {
	c.Out.Int(int64(h.stats.Latency.Reset(argv.Strings(c.Args[2:])...)))
}

// latencyHistogram reports all commands, or the named commands and their subcommands.
// It ignores unknown names.
func (h Handler) latencyHistogram(c *engine.Call) {
	var list []*command.Command
	for _, name := range c.Args[2:] {
		if cmd := h.table.Find(string(name)); cmd != nil {
			list = append(append(list, cmd), cmd.Subs()...)
		}
	}
	if len(c.Args) == 2 {
		list = h.table.All()
	}
	mark, n := c.Out.Deferred(), 0
	for _, cmd := range list {
		if hist := h.stats.Histogram(cmd.ID()); hist != nil {
			c.Out.BulkString(cmd.FullName())
			writeHistogram(c.Out, hist)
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
