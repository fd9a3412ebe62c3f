package clusteradmin

import (
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/slots"
)

// ClusterCommands returns CLUSTER and the connection commands of Redis Cluster.
func ClusterCommands() []admin.Command[Handler] {
	return gated([]admin.Command[Handler]{
		{Command: command.Command{
			Name: "ASKING", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Has no effect, because this server never sends ASK redirections.",
			Flags:   command.Fast, Categories: command.CatConnection,
		}, Run: Handler.asking},
		{Command: command.Command{
			Name: "CLUSTER", Group: "cluster", Since: "3.0.0", Complexity: "Depends on subcommand.",
			Summary: "Describes the cluster to Redis Cluster clients.",
		}, Subcommands: append([]admin.Command[Handler]{
			{Command: command.Command{
				Name: "COUNT-FAILURE-REPORTS", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
				Syntax:  "node-id",
				Summary: "Always returns 0, because this server does not use failure reports.",
				Flags:   command.Admin | command.Stale, Tips: []string{admin.TipVaries},
			}, Run: Handler.clusterReports},
			{Command: command.Command{
				Name: "COUNTKEYSINSLOT", Group: "cluster", Since: "3.0.0",
				Complexity: "O(N) where N is the number of keys in the partition that contains the slot",
				Syntax:     "slot",
				Summary:    "Counts this node's keys in the given hash slot.",
				Flags:      command.Stale | command.Unbounded,
			}, Run: Handler.clusterCountKeys},
			{Command: command.Command{
				Name: "GETKEYSINSLOT", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of keys in the partition that contains the slot",
				Syntax:  "slot count",
				Summary: "Returns this node's keys in the given hash slot.",
				Flags:   command.Stale | command.Unbounded, Tips: []string{admin.TipVaries},
			}, Run: Handler.clusterKeys},
			{Command: command.Command{
				Name: "INFO", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of nodes plus the number of slot ranges",
				Summary: "Returns the cluster's state and statistics.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, Run: Handler.clusterInfo},
			{Command: command.Command{
				Name: "KEYSLOT", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of bytes in the key",
				Syntax:  "key",
				Summary: "Returns the slot of a key.",
				Flags:   command.Stale,
			}, Run: Handler.clusterKeySlot},
			{Command: command.Command{
				Name: "LINKS", Group: "cluster", Since: "7.0.0", Complexity: "O(N) where N is the number of nodes plus the number of slot ranges",
				Summary: "Lists this node's connections to other nodes.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, Run: Handler.clusterLinks},
			{Command: command.Command{
				Name: "MYID", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
				Summary: "Returns this node's ID.",
				Flags:   command.Stale,
			}, Run: Handler.clusterMyID},
			{Command: command.Command{
				Name: "MYSHARDID", Group: "cluster", Since: "7.2.0", Complexity: "O(1)",
				Summary: "Returns the ID of the Redis Cluster shard that this node belongs to.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, Run: Handler.clusterMyShard},
			{Command: command.Command{
				Name: "NODES", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of nodes plus the number of slot ranges",
				Summary: "Lists the cluster's nodes, one per line.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, Run: Handler.clusterNodes},
			{Command: command.Command{
				Name: "REPLICAS", Group: "cluster", Since: "5.0.0", Complexity: "O(N) where N is the number of nodes plus the number of slot ranges",
				Syntax:  "node-id",
				Summary: "Lists the replicas of the given master.",
				Flags:   command.Admin | command.Stale, Tips: []string{admin.TipVaries},
			}, Run: Handler.clusterReplicas},
			{Command: command.Command{
				Name: "SHARDS", Group: "cluster", Since: "7.0.0", Complexity: "O(N) where N is the number of nodes plus the number of slot ranges",
				Summary: "Lists each shard's slot ranges and nodes.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, Run: Handler.clusterShards},
			{Command: command.Command{
				Name: "SLAVES", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of nodes plus the number of slot ranges",
				Syntax:  "node-id",
				Summary: "Lists the replicas of the given master.",
				Flags:   command.Admin | command.Stale, Tips: []string{admin.TipVaries},
				Deprecated: "5.0.0", Instead: "CLUSTER REPLICAS",
			}, Run: Handler.clusterReplicas},
			{Command: command.Command{
				Name: "SLOT-STATS", Group: "cluster", Since: "8.0.0", Family: "Valkey", Complexity: "O(N) where N is the total number of keys in every partition that contains a requested slot",
				Syntax:  "<SLOTSRANGE start-slot end-slot | ORDERBY metric [LIMIT limit] [ASC | DESC]>",
				Summary: "Returns key counts and resource usage for this node's slots.",
				Flags:   admin.AlwaysFlags | command.Unbounded, Tips: []string{admin.TipVaries, admin.TipAllShards},
			}, Run: Handler.slotStats},
			{Command: command.Command{
				Name: "SLOTS", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of nodes plus the number of slot ranges",
				Summary: "Lists each slot range with its master and replicas.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
				Deprecated: "7.0.0", Instead: "CLUSTER SHARDS",
			}, Run: Handler.clusterSlots},
		}, replacedCommands()...)},
		{Command: command.Command{
			Name: "READONLY", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Lets this connection read from follower replicas.",
			Notes:   []string{"A follower may return stale data. The `readonly-max-age` setting limits how stale the data can be."},
			Flags:   admin.AlwaysFlags | command.Fast, Categories: command.CatConnection,
		}, Run: Handler.readOnly},
		{Command: command.Command{
			Name: "READWRITE", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Cancels READONLY, so that this connection reads from leaders again.",
			Flags:   admin.AlwaysFlags | command.Fast, Categories: command.CatConnection,
		}, Run: Handler.readWrite},
	})
}

// replacedCommands returns the CLUSTER subcommands whose work is automatic here. Each replies with
// an error that names the alternative.
func replacedCommands() (list []admin.Command[Handler]) {
	const flags = command.Admin | command.NoAsyncLoading | command.Stale
	for _, r := range []struct{ name, since, syntax, instead string }{
		{"ADDSLOTS", "3.0.0", "slot [slot ...]", insteadSlots},
		{"ADDSLOTSRANGE", "7.0.0", "start-slot end-slot [start-slot end-slot ...]", insteadSlots},
		{"BUMPEPOCH", "3.0.0", "", insteadEpoch},
		{"DELSLOTS", "3.0.0", "slot [slot ...]", insteadSlots},
		{"DELSLOTSRANGE", "7.0.0", "start-slot end-slot [start-slot end-slot ...]", insteadSlots},
		{"FAILOVER", "3.0.0", "[FORCE | TAKEOVER]", insteadDrain},
		{"FLUSHSLOTS", "3.0.0", "", insteadSlots},
		{"FORGET", "3.0.0", "node-id", insteadRemove},
		{"MEET", "3.0.0", "ip port [cluster-bus-port]", insteadJoin},
		{"REPLICATE", "3.0.0", "node-id", insteadCopies},
		{"RESET", "3.0.0", "[HARD | SOFT]", insteadReset},
		{"SAVECONFIG", "3.0.0", "", insteadFile},
		{"SET-CONFIG-EPOCH", "3.0.0", "config-epoch", insteadEpoch},
		{"SETSLOT", "3.0.0", "slot <IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE>", insteadMove},
	} {
		row := command.Command{Name: r.name, Group: "cluster", Since: r.since, Complexity: "O(1)", Syntax: r.syntax,
			Summary: "Not supported: " + r.instead + ".", Flags: flags}
		switch r.name {
		case "RESET":
			row.Flags = command.Admin | command.NoScript | command.Stale
		case "BUMPEPOCH":
			row.Tips = []string{admin.TipVaries}
		}
		list = append(list, admin.Command[Handler]{Command: row, Run: func(_ Handler, c *engine.Call) { c.Out.Error(errInstead(r.name, r.instead)) }})
	}
	return list
}

// gated makes the commands and their subcommands fail, as in a standalone Redis, for clients that do
// not see a cluster.
func gated(commands []admin.Command[Handler]) []admin.Command[Handler] {
	for i := range commands {
		gated(commands[i].Subcommands)
		if run := commands[i].Run; run != nil {
			commands[i].Run = func(h Handler, c *engine.Call) {
				if !h.Conn.SeesCluster() {
					c.Out.Error(errNoCluster)
					return
				}
				run(h, c)
			}
		}
	}
	return commands
}

func (h Handler) asking(c *engine.Call) { c.Out.OK() }

func (h Handler) readOnly(c *engine.Call) {
	h.Conn.SetReadAge(c, command.Age(h.config.Int("readonly-max-age")))
	c.Out.OK()
}

func (h Handler) readWrite(c *engine.Call) {
	h.Conn.SetReadAge(c, command.Newest)
	c.Out.OK()
}

func (h Handler) clusterSlots(c *engine.Call) { h.Conn.Slots().WriteSlots(c.Out) }

func (h Handler) clusterShards(c *engine.Call) {
	var applied uint64
	var behind map[cluster.NodeID]cluster.Behind
	if node := h.member.Node(); node != nil {
		applied, behind = node.Replication()
	}
	h.Conn.Slots().WriteShards(c.Out, func(n *slots.Node) uint64 {
		b, follows := behind[n.Name]
		if !follows && n.Name != h.member.Node().ID() {
			return 0 // the offset is unknown, because n replicates no partition that this node leads
		}
		return applied - b.Entries
	})
}

// clusterNodes fails on a node that is not a member, because clients assume that one line is flagged "myself".
// Lettuce skips a node that returns an error, but a reply without that line makes it discard the other nodes' replies too.
func (h Handler) clusterNodes(c *engine.Call) {
	view := h.Conn.Slots()
	if view.Me < 0 {
		c.Out.Error(admin.ErrNotJoined)
		return
	}
	c.Out.Verbatim("txt", view.Lines())
}

func (h Handler) clusterInfo(c *engine.Call) {
	const end = "\x0d\x0a"
	var b strings.Builder
	for _, f := range h.Conn.Slots().Facts() {
		fmt.Fprint(&b, f.Name, ":", f.Value, end)
	}
	var messages bus.Stats
	if node := h.member.Node(); node != nil {
		messages = node.Figures().Bus
	}
	fmt.Fprint(&b, "cluster_stats_messages_sent:", messages.FramesOut+messages.PacketsOut, end)
	fmt.Fprint(&b, "cluster_stats_messages_received:", messages.FramesIn+messages.PacketsIn, end)
	fmt.Fprint(&b, "total_cluster_links_buffer_limit_exceeded:0", end)
	c.Out.Verbatim("txt", b.String())
}

func (h Handler) clusterKeySlot(c *engine.Call) { c.Out.Int(int64(protocol.Slot(c.Args[2]))) }

func (h Handler) clusterMyID(c *engine.Call) {
	switch {
	case !h.partitions.Up():
		c.Out.BulkString(noID)
	case h.Conn.OnReplicaPort():
		c.Out.BulkString(slots.ReplicaID(h.member.Node().ID()))
	default:
		c.Out.BulkString(slots.ID(h.member.Node().ID()))
	}
}

func (h Handler) clusterMyShard(c *engine.Call) {
	if !h.partitions.Up() {
		c.Out.BulkString(noID)
		return
	}
	c.Out.BulkString(slots.ShardID(h.Conn.Master()))
}

// noID is reported until the node has started.
const noID = "0000000000000000000000000000000000000000"

func (h Handler) clusterReplicas(c *engine.Call) {
	if !h.Conn.Slots().WriteReplicas(strings.ToLower(string(c.Args[2])), c.Out) {
		c.Out.Error(errUnknownNode(c.Args[2]))
	}
}

func (h Handler) clusterReports(c *engine.Call) {
	if !h.Conn.Slots().Has(strings.ToLower(string(c.Args[2]))) {
		c.Out.Error(errUnknownNode(c.Args[2]))
		return
	}
	c.Out.Int(0)
}

func (h Handler) clusterCountKeys(c *engine.Call) {
	slot, ok := protocol.ParseInt(c.Args[2])
	switch {
	case !ok:
		c.Out.Error(admin.ErrSlot)
		return
	case slot < 0 || slot >= protocol.Slots:
		c.Out.Error(errSlotRange)
		return
	}
	colocated, err := h.colocatedKeys(c, int(slot), int(slot), 0)
	if err != nil {
		c.Out.Error(err)
		return
	}
	n := colocated.Counts[int(slot)]
	c.DB.Begin(c.Now, true)
	c.DB.InSlot(uint16(slot), func([]byte) bool {
		n++
		return true
	})
	c.Out.Int(n)
}

func (h Handler) clusterKeys(c *engine.Call) {
	slot, ok := protocol.ParseInt(c.Args[2])
	if !ok {
		c.Out.Error(admin.ErrSlot)
		return
	}
	limit, ok := protocol.ParseInt(c.Args[3])
	if !ok {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	if slot < 0 || slot >= protocol.Slots || limit < 0 {
		c.Out.Error(errSlotOrCount)
		return
	}
	colocated, err := h.colocatedKeys(c, int(slot), int(slot), limit)
	if err != nil {
		c.Out.Error(err)
		return
	}
	mark, n := c.Out.Deferred(), len(colocated.Keys)
	for _, key := range colocated.Keys {
		c.Out.Bulk(key)
	}
	c.DB.Begin(c.Now, true)
	if limit > int64(n) {
		c.DB.InSlot(uint16(slot), func(key []byte) bool {
			c.Out.Bulk(key)
			n++
			return int64(n) < limit
		})
	}
	c.Out.FillArray(mark, n)
}

// clusterLinks lists the connections of the cluster bus.
func (h Handler) clusterLinks(c *engine.Call) {
	if !h.partitions.Up() {
		c.Out.Array(0)
		return
	}
	links := h.member.Node().Links()
	c.Out.Array(len(links))
	for _, l := range links {
		direction := "to"
		if l.Came {
			direction = "from"
		}
		c.Out.Map(6)
		for _, pair := range [][2]string{{"direction", direction}, {"node", slots.ID(l.Node)}} {
			c.Out.BulkString(pair[0])
			c.Out.BulkString(pair[1])
		}
		c.Out.BulkString("create-time")
		c.Out.Int(l.Since.UnixNano() / int64(time.Millisecond))
		c.Out.BulkString("events")
		c.Out.BulkString("rw")
		c.Out.BulkString("send-buffer-allocated")
		c.Out.Int(int64(l.Queued))
		c.Out.BulkString("send-buffer-used")
		c.Out.Int(int64(l.Queued))
	}
}
