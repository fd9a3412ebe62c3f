package server

import (
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/slots"
)

// clusterCommands are CLUSTER, by which clients learn who leads what, and those that
// only the cluster port gives a meaning.
func clusterCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "ASKING", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Has no effect, because this server never sends ASK redirections.",
			Flags:   command.Fast, Categories: command.CatConnection,
		}, run: inCluster((*session).asking)},
		{Command: command.Command{
			Name: "CLUSTER", Group: "cluster", Since: "3.0.0", Complexity: "Depends on subcommand.",
			Summary: "Describes the cluster to Redis Cluster clients.",
		}, sub: append([]local{
			{Command: command.Command{
				Name: "COUNT-FAILURE-REPORTS", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
				Syntax:  "node-id",
				Summary: "Always returns 0, because this server does not use failure reports.",
				Flags:   command.Admin | command.Stale, Tips: []string{admin.TipVaries},
			}, run: inCluster((*session).clusterReports)},
			{Command: command.Command{
				Name: "COUNTKEYSINSLOT", Group: "cluster", Since: "3.0.0",
				Complexity: "O(N) where N is the number of keys in the partition that contains the slot",
				Syntax:     "slot",
				Summary:    "Counts this node's keys in the given hash slot.",
				Flags:      command.Stale | command.Unbounded,
			}, run: inCluster((*session).clusterCountKeys)},
			{Command: command.Command{
				Name: "GETKEYSINSLOT", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of keys in the partition that contains the slot",
				Syntax:  "slot count",
				Summary: "Returns this node's keys in the given hash slot.",
				Flags:   command.Stale | command.Unbounded, Tips: []string{admin.TipVaries},
			}, run: inCluster((*session).clusterKeys)},
			{Command: command.Command{
				Name: "INFO", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of nodes and slot ranges",
				Summary: "Returns the cluster's state and statistics.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, run: inCluster((*session).clusterInfo)},
			{Command: command.Command{
				Name: "KEYSLOT", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of bytes in the key",
				Syntax:  "key",
				Summary: "Returns the slot of a key.",
				Flags:   command.Stale,
			}, run: inCluster((*session).clusterKeySlot)},
			{Command: command.Command{
				Name: "LINKS", Group: "cluster", Since: "7.0.0", Complexity: "O(N) where N is the number of nodes and slot ranges",
				Summary: "Lists this node's connections to other nodes.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, run: inCluster((*session).clusterLinks)},
			{Command: command.Command{
				Name: "MYID", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
				Summary: "Returns this node's ID.",
				Flags:   command.Stale,
			}, run: inCluster((*session).clusterMyID)},
			{Command: command.Command{
				Name: "MYSHARDID", Group: "cluster", Since: "7.2.0", Complexity: "O(1)",
				Summary: "Returns this node's shard ID, as listed for Redis Cluster clients.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, run: inCluster((*session).clusterMyShard)},
			{Command: command.Command{
				Name: "NODES", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of nodes and slot ranges",
				Summary: "Lists the cluster's nodes, one per line.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, run: inCluster((*session).clusterNodes)},
			{Command: command.Command{
				Name: "REPLICAS", Group: "cluster", Since: "5.0.0", Complexity: "O(N) where N is the number of nodes and slot ranges",
				Syntax:  "node-id",
				Summary: "Lists the nodes that replicate data from the given node.",
				Flags:   command.Admin | command.Stale, Tips: []string{admin.TipVaries},
			}, run: inCluster((*session).clusterReplicas)},
			{Command: command.Command{
				Name: "SHARDS", Group: "cluster", Since: "7.0.0", Complexity: "O(N) where N is the number of nodes and slot ranges",
				Summary: "Lists each shard's slot ranges and nodes.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
			}, run: inCluster((*session).clusterShards)},
			{Command: command.Command{
				Name: "SLAVES", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of nodes and slot ranges",
				Syntax:  "node-id",
				Summary: "Lists the nodes that replicate data from the given node.",
				Flags:   command.Admin | command.Stale, Tips: []string{admin.TipVaries},
				Deprecated: "5.0.0", Instead: "CLUSTER REPLICAS",
			}, run: inCluster((*session).clusterReplicas)},
			{Command: command.Command{
				Name: "SLOT-STATS", Group: "cluster", Since: "8.0.0", Family: "Valkey", Complexity: "O(N) where N is the number of keys in the partitions that contain the slots",
				Syntax:  "<SLOTSRANGE start-slot end-slot | ORDERBY metric [LIMIT limit] [ASC | DESC]>",
				Summary: "Returns key counts and resource usage for this node's slots.",
				Flags:   admin.AlwaysFlags | command.Unbounded, Tips: []string{admin.TipVaries, admin.TipAllShards},
			}, run: inCluster((*session).slotStats)},
			{Command: command.Command{
				Name: "SLOTS", Group: "cluster", Since: "3.0.0", Complexity: "O(N) where N is the number of nodes and slot ranges",
				Summary: "Lists each slot range and the nodes that store it.",
				Flags:   command.Stale, Tips: []string{admin.TipVaries},
				Deprecated: "7.0.0", Instead: "CLUSTER SHARDS",
			}, run: inCluster((*session).clusterSlots)},
		}, replacedCommands()...)},
		{Command: command.Command{
			Name: "READONLY", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Lets this connection read from followers; the readonly-max-age setting limits how stale the data may be.",
			Flags:   admin.AlwaysFlags | command.Fast, Categories: command.CatConnection,
		}, run: inCluster((*session).readOnly)},
		{Command: command.Command{
			Name: "READWRITE", Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Cancels READONLY, so that this connection reads from leaders again.",
			Flags:   admin.AlwaysFlags | command.Fast, Categories: command.CatConnection,
		}, run: inCluster((*session).readWrite)},
	}
}

// replacedCommands are subcommands of CLUSTER that the cluster does by itself; they
// say what there is instead.
func replacedCommands() (list []local) {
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
		list = append(list, local{Command: row, run: inCluster(func(_ *session, c *engine.Call) { c.Out.Error(errInstead(r.name, r.instead)) })})
	}
	return list
}

// inCluster wraps a command that a standalone Redis refuses.
func inCluster(run func(*session, *engine.Call)) func(*session, *engine.Call) {
	return func(s *session, c *engine.Call) {
		if !s.mayDiscoverCluster() {
			c.Out.Error(errNoCluster)
			return
		}
		run(s, c)
	}
}

func (s *session) asking(c *engine.Call) { c.Out.OK() }

func (s *session) readOnly(c *engine.Call) {
	s.mayBeOld(c, command.Age(s.srv.config.Int("readonly-max-age")))
	c.Out.OK()
}

func (s *session) readWrite(c *engine.Call) {
	s.mayBeOld(c, command.Newest)
	c.Out.OK()
}

func (s *session) clusterSlots(c *engine.Call) { s.srv.slotView().Slots(c.Out) }

func (s *session) clusterShards(c *engine.Call) {
	applied, behind := s.srv.replication()
	s.srv.slotView().Shards(c.Out, func(n *slots.Node) uint64 {
		b, follows := behind[n.Name]
		if !follows && n.Name != s.srv.Node().ID() {
			return 0 // it has no copy of what is led here, so that nothing is known of it
		}
		return applied - b.Entries
	})
}

func (s *session) clusterNodes(c *engine.Call) {
	c.Out.Verbatim("txt", s.srv.slotView().Lines())
}

func (s *session) clusterInfo(c *engine.Call) {
	const end = "\x0d\x0a"
	var b strings.Builder
	for _, f := range s.srv.slotView().Facts() {
		fmt.Fprint(&b, f.Name, ":", f.Value, end)
	}
	var messages bus.Stats
	if node := s.srv.Node(); node != nil {
		messages = node.Figures().Bus
	}
	fmt.Fprint(&b, "cluster_stats_messages_sent:", messages.FramesOut+messages.PacketsOut, end)
	fmt.Fprint(&b, "cluster_stats_messages_received:", messages.FramesIn+messages.PacketsIn, end)
	fmt.Fprint(&b, "total_cluster_links_buffer_limit_exceeded:0", end)
	c.Out.Verbatim("txt", b.String())
}

func (s *session) clusterKeySlot(c *engine.Call) { c.Out.Int(int64(protocol.Slot(c.Args[2]))) }

func (s *session) clusterMyID(c *engine.Call) { c.Out.BulkString(s.srv.slotID(slots.ID)) }

func (s *session) clusterMyShard(c *engine.Call) { c.Out.BulkString(s.srv.slotID(slots.ShardID)) }

// slotID is an ID of this node's; before it has a name, one of no node.
func (srv *Server) slotID(of func(string) string) string {
	if !srv.shards.Up() {
		return strings.Repeat("0", 40)
	}
	return of(srv.Node().ID())
}

func (s *session) clusterReplicas(c *engine.Call) {
	if !s.srv.slotView().Replicas(strings.ToLower(string(c.Args[2])), c.Out) {
		c.Out.Error(errUnknownNode(c.Args[2]))
	}
}

func (s *session) clusterReports(c *engine.Call) {
	if !s.srv.slotView().Has(strings.ToLower(string(c.Args[2]))) {
		c.Out.Error(errUnknownNode(c.Args[2]))
		return
	}
	c.Out.Int(0)
}

func (s *session) clusterCountKeys(c *engine.Call) {
	slot, ok := protocol.ParseInt(c.Args[2])
	switch {
	case !ok:
		c.Out.Error(admin.ErrSlot)
		return
	case slot < 0 || slot >= protocol.Slots:
		c.Out.Error(errSlotRange)
		return
	}
	n := int64(0)
	c.DB.Begin(c.Now, true)
	c.DB.InSlot(uint16(slot), func([]byte) bool {
		n++
		return true
	})
	c.Out.Int(n)
}

func (s *session) clusterKeys(c *engine.Call) {
	slot, ok := protocol.ParseInt(c.Args[2])
	if !ok {
		c.Out.Error(admin.ErrSlot)
		return
	}
	most, ok := protocol.ParseInt(c.Args[3])
	if !ok {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	if slot < 0 || slot >= protocol.Slots || most < 0 {
		c.Out.Error(errSlotOrCount)
		return
	}
	mark, n := c.Out.Deferred(), 0
	c.DB.Begin(c.Now, true)
	if most > 0 {
		c.DB.InSlot(uint16(slot), func(key []byte) bool {
			c.Out.Bulk(key)
			n++
			return int64(n) < most
		})
	}
	c.Out.FillArray(mark, n)
}

// clusterLinks lists the connections of the bus.
func (s *session) clusterLinks(c *engine.Call) {
	if !s.srv.shards.Up() {
		c.Out.Array(0)
		return
	}
	links := s.srv.Node().Links()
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
