package changefeed

import (
	"context"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/replicas"
)

// Handler runs the FEED commands.
type Handler struct {
	Source *Source
	// Replica returns the connection's replica state, and creates it on the first call.
	Replica func() *replicas.Replica
}

// Commands returns FEED.
func Commands() []admin.Command[Handler] {
	const flags = command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti
	return []admin.Command[Handler]{{Command: command.Command{
		Name: "FEED", Group: "server", Since: "7.2.0", Complexity: "Depends on subcommand.",
		Summary: "Provides the operations that the migration tool uses to read a cluster.",
		Flags:   flags,
	}, Subcommands: []admin.Command[Handler]{
		{Command: command.Command{
			Name: "FENCE", Group: "server", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
			Summary: "Makes the whole cluster refuse writes.",
			Notes:   []string{"The fence survives restarts."},
			Flags:   flags | command.Unbounded,
		}, Run: Handler.fence, Traits: admin.Lingers},
		{Command: command.Command{
			Name: "OFFSET", Group: "server", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "partition id",
			Summary: "Returns the current offset of a FEED SYNC stream.",
			Notes:   []string{"Once the reader reaches this offset, it has received every write that was acknowledged before you ran FEED OFFSET."},
			Flags:   flags | command.Unbounded,
		}, Run: Handler.offset, Traits: admin.Lingers},
		{Command: command.Command{
			Name: "PARTITIONS", Group: "server", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
			Summary: "Lists each partition's slot range and the address of its leader.",
			Flags:   flags,
		}, Run: Handler.partitions},
		{Command: command.Command{
			Name: "SYNC", Group: "server", Since: "7.2.0", Complexity: "O(N) where N is the number of keys in the partition",
			Syntax:  "partition [count [RULES version]]",
			Summary: "Streams a snapshot of a partition, followed by every later change.",
			Notes: []string{"Send this command to the partition's leader.",
				"The command fails unless count is the current number of partitions. After a split, count is required for partition 0. With colocated prefixes, RULES must give the version that FEED PARTITIONS reports."},
			Flags: flags,
		}, Run: Handler.sync},
		{Command: command.Command{
			Name: "UNFENCE", Group: "server", Since: "7.2.0", Complexity: "O(1)",
			Summary: "Makes the cluster accept writes again after FEED FENCE.",
			Flags:   flags | command.Unbounded,
		}, Run: Handler.unfence, Traits: admin.Lingers},
	}}}
}

func (h Handler) fence(c *engine.Call) {
	if node := h.node(c); node != nil {
		replyDone(c.Out, h.Source.fence(node))
	}
}

func (h Handler) offset(c *engine.Call) {
	p, ok := h.partition(c)
	if !ok {
		return
	}
	var offset int64
	f, err := h.Source.find(p, string(c.Args[3]))
	if err == nil {
		offset, err = f.offset()
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.Int(offset)
}

func (h Handler) partitions(c *engine.Call) {
	node := h.node(c)
	if node == nil {
		return
	}
	shards, topology := h.Source.o.Shards, node.Topology()
	l, colocation, fields := shards.Layout().Durable(), shards.Colocation(), 4
	if colocation.Version != 0 {
		fields = 6
	}
	c.Out.Array(l.Count())
	for p := range l.Count() {
		leader, known := topology.Node(shards.Leader(p))
		if !known {
			leader = new(cluster.NodeInfo)
		}
		c.Out.Array(fields)
		c.Out.Int(int64(l.FirstSlot(p)))
		c.Out.Int(int64(l.LastSlot(p)))
		c.Out.BulkString(leader.Host)
		c.Out.Int(int64(leader.Port))
		if colocation.Version != 0 {
			c.Out.Int(int64(colocation.Version))
			c.Out.BulkString(colocation.Rules.String())
		}
	}
}

func (h Handler) sync(c *engine.Call) {
	p, ok := h.partition(c)
	if !ok {
		return
	}
	expected, err := admin.ParseExpectedLayout(c.Args[3:])
	if err == nil {
		err = h.Source.checkLayout(p, expected)
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	if !h.Source.o.Shards.Leads(p) {
		c.Out.Error(errNotLeader(p))
		return
	}
	if r := h.Replica(); !r.Started() { // a repeated request is ignored, as with PSYNC
		r.Stream(func(ctx context.Context) error { return h.Source.serve(ctx, p, expected, r) })
	}
}

func (h Handler) unfence(c *engine.Call) {
	if node := h.node(c); node != nil {
		replyDone(c.Out, h.Source.propose(node, meta.Unfence))
	}
}

// node returns the cluster node. If there is none, it replies with an error and returns nil.
func (h Handler) node(c *engine.Call) *cluster.Node {
	node := h.Source.o.Member.Node()
	switch {
	case h.Source.o.Shards == nil:
		c.Out.Error(errStandalone)
	case node == nil:
		c.Out.Error(admin.ErrNotJoined)
	}
	return node
}

// partition parses the partition argument. After a failure, it has replied with an error.
func (h Handler) partition(c *engine.Call) (p int, ok bool) {
	if h.node(c) == nil {
		return 0, false
	}
	n, ok := protocol.ParseInt(c.Args[2])
	if !ok || n < 0 || n >= int64(h.Source.o.Shards.Layout().Durable().Count()) {
		c.Out.Error(errNoPartition)
		return 0, false
	}
	return int(n), true
}

func replyDone(out *protocol.Writer, err error) {
	if err != nil {
		out.Error(err)
		return
	}
	out.OK()
}
