package tracing

import (
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/store"
)

// Handler runs TRACE for one connection.
type Handler struct {
	Traces   *Traces
	Keyspace *store.Keyspace
	// CheckMonitor returns an error unless the user may run MONITOR, which reveals the same traffic.
	CheckMonitor func(now int64) error
}

// Commands returns TRACE.
func Commands() []admin.Command[Handler] {
	const flags = admin.ClientFlags | command.NoMulti | command.Unbounded
	return []admin.Command[Handler]{{Command: command.Command{
		Name: "TRACE", Group: "server", Since: "7.2.0", Complexity: "Depends on subcommand.",
		Summary: "Provides the operations that the trace tool uses to record a node's traffic.",
		Flags:   admin.Flags,
	}, Subcommands: []admin.Command[Handler]{
		{Command: command.Command{
			Name: "READ", Group: "server", Since: "7.2.0", Complexity: "O(N) where N is the number of events",
			Syntax:  "id",
			Summary: "Returns the events of a trace since the previous call.",
			Notes: []string{
				"The reply has the node's time in milliseconds, the number of dropped events, the number of reads of all keys, and the events.",
				"An event has a time, an operation, a key hash, a key name, a size, a TTL in milliseconds, a database and a partition.",
			},
			// With the flag Admin, every poll would be written to the audit log.
			Flags: flags | command.SkipMonitor | command.SkipSlowlog, Categories: command.CatAdmin | command.CatDangerous,
		}, Run: Handler.read},
		{Command: command.Command{
			Name: "START", Group: "server", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "rate [NAMES]",
			Summary: "Starts recording the accesses to a share of the keys, and returns the trace's ID.",
			Notes:   []string{"The user also needs permission to run MONITOR. A trace ends if it is not read for 30 seconds."},
			Flags:   flags | command.Admin,
		}, Run: Handler.start},
		{Command: command.Command{
			Name: "STOP", Group: "server", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "id",
			Summary: "Ends a trace.",
			Flags:   flags | command.Admin,
		}, Run: Handler.stop},
	}}}
}

func (h Handler) start(c *engine.Call) {
	rate, _ := strconv.ParseFloat(string(c.Args[2]), 64)
	names := len(c.Args) == 4 && argv.Is(c.Args[3], "NAMES")
	var id string
	err := h.CheckMonitor(c.Now)
	switch {
	case err != nil:
	case len(c.Args) > 3 && !names:
		err = command.ErrSyntax
	case rate > 0 && rate <= 1:
		id, err = h.Traces.start(h.Keyspace, rate, names)
	default:
		err = errRate
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.BulkString(id)
}

func (h Handler) stop(c *engine.Call) {
	h.Traces.stop(string(c.Args[2]))
	c.Out.OK()
}

func (h Handler) read(c *engine.Call) {
	if err := h.CheckMonitor(c.Now); err != nil {
		c.Out.Error(err)
		return
	}
	events, dropped, reads, err := h.Traces.take(h.Keyspace, string(c.Args[2]))
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.Array(4)
	c.Out.Int(c.Now)
	c.Out.Int(dropped)
	c.Out.Int(reads)
	c.Out.Array(len(events))
	for i := range events {
		writeEvent(c.Out, &events[i])
	}
}

var opNames = [...]string{
	store.AccessHit: "hit", store.AccessMiss: "miss", store.AccessWrite: "set",
	store.AccessExpire: "expire", store.AccessDelete: "del", store.AccessFlush: "flush",
}

func writeEvent(out *protocol.Writer, a *store.Access) {
	op, ttl := opNames[a.Kind], int64(0)
	if a.Passive {
		op = "peek"
	}
	if a.Expire != 0 {
		ttl = max(a.Expire-a.Time, 1)
	}
	out.Array(8)
	out.Int(a.Time)
	out.Simple(op)
	out.Int(int64(a.Hash))
	out.BulkString(a.Key)
	out.Int(int64(a.Size))
	out.Int(ttl)
	out.Int(int64(a.DB))
	out.Int(int64(a.Partition))
}
