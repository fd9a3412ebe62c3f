package replication

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/replicas"
	"github.com/cachedserver/cached/server/replicate"
	"time"
)

// Conn is the connection that sent a command.
type Conn interface {
	// Replica returns the connection's replica state, and creates it on the first call.
	Replica() *replicas.Replica
	// InTransaction reports whether the connection is queueing or running a transaction.
	InTransaction() bool
	// MayBlock reports whether the command may call Background.
	MayBlock() bool
	// Background suspends the connection until work, which runs on another goroutine, has replied.
	Background(c *engine.Call, work func(out *protocol.Writer, gone func() bool))
	// ClusterRole replies to ROLE on a cluster node, where the answer depends on the connection's port.
	ClusterRole(c *engine.Call)
	// WrittenPartitions returns a function that lists the partitions to which the connection may have written so far.
	WrittenPartitions() func(*cluster.Topology) []int
}

// Handler runs the replication commands.
type Handler struct {
	Follower *Follower
	Conn     Conn
}

// Commands returns the commands that set up and inspect replication.
func Commands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "FAILOVER", Group: "server", Since: "6.2.0", Complexity: "O(1)",
			Syntax:  "[TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]",
			Summary: "Not supported, because a cluster fails over automatically.",
			Notes:   []string{"To promote a standalone replica, run REPLICAOF NO ONE on that replica."},
			Flags:   command.Admin | command.NoScript | command.Stale,
		}, Run: Handler.noFailover},
		{Command: command.Command{
			Name: "PSYNC", Group: "server", Since: "2.8.0", Complexity: "O(1)",
			Syntax:  "replicationid offset",
			Summary: "Starts or resumes the replication stream for a replica.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti, Arity: -3,
		}, Run: Handler.psync},
		{Command: command.Command{
			Name: "REPLCONF", Group: "server", Since: "3.0.0", Complexity: "O(1)",
			Syntax:  "[option value [option value ...]]",
			Summary: "Exchanges replication options and offsets between a master and a replica.",
			Flags:   admin.Flags | command.AllowBusy,
		}, Run: Handler.replConf},
		{Command: command.Command{
			Name: "REPLICAOF", Group: "server", Since: "5.0.0", Complexity: "O(1)",
			Syntax:  "<host port | NO ONE>",
			Summary: "Starts or stops replicating from another server.",
			Flags:   command.Admin | command.NoScript | command.Stale | command.NoAsyncLoading | command.Unbounded,
		}, Run: Handler.replicaOf, Traits: admin.MakesReplica},
		{Command: command.Command{
			Name: "ROLE", Group: "server", Since: "2.8.12", Complexity: "O(1)",
			Summary: "Reports whether the node is a master or a replica.",
			Flags:   admin.ClientFlags | command.Fast, Categories: command.CatAdmin | command.CatDangerous,
		}, Run: Handler.role, Traits: admin.Early},
		{Command: command.Command{
			Name: "SLAVEOF", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "<host port | NO ONE>",
			Summary: "Starts or stops replicating from another server; this is the old name of REPLICAOF.",
			Flags:   command.Admin | command.NoScript | command.Stale | command.NoAsyncLoading | command.Unbounded,
		}, Run: Handler.replicaOf, Traits: admin.MakesReplica},
		{Command: command.Command{
			Name: "SYNC", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Sends a snapshot followed by the replication stream.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti,
		}, Run: Handler.sync},
	}
}

func (h Handler) noFailover(c *engine.Call) { c.Out.Error(errNoFailover) }

// replicaOf runs on a worker, because ending a link waits for the data in flight.
func (h Handler) replicaOf(c *engine.Call) {
	if err := h.Follower.mode.checkFollow(); err != nil {
		c.Out.Error(err)
		return
	}
	if argv.Is(c.Args[1], "NO") && argv.Is(c.Args[2], "ONE") {
		replyDone(c.Out, h.Follower.promote())
		return
	}
	port, ok := protocol.ParseInt(c.Args[2])
	if !ok || port < 0 || port > 65535 {
		c.Out.Error(errMasterPort)
		return
	}
	already, err := h.Follower.follow(string(c.Args[1]), int(port))
	if already {
		c.Out.Simple("OK Already connected to specified master")
		return
	}
	replyDone(c.Out, err)
}

func (h Handler) role(c *engine.Call) {
	l := h.Follower.Link()
	if l == nil {
		h.Follower.mode.role(h, c)
		return
	}
	host, port := h.Follower.Master()
	c.Out.Array(5)
	c.Out.BulkString("slave")
	c.Out.BulkString(host)
	c.Out.Int(int64(port))
	c.Out.BulkString(l.State().String())
	c.Out.Int(Offset(l))
}

func (h Handler) replConf(c *engine.Call) {
	if len(c.Args)%2 == 0 {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	r := h.Conn.Replica()
	for i := 1; i < len(c.Args); i += 2 {
		word, value := c.Args[i], c.Args[i+1]
		n, _ := protocol.ParseInt(value)
		switch {
		case argv.Is(word, "LISTENING-PORT"):
			r.Port = int(n)
		case argv.Is(word, "IP-ADDRESS"):
			r.IP = string(value)
		case argv.Is(word, "CAPA"):
			r.EOF = r.EOF || argv.Is(value, "EOF")
			r.Own = r.Own || argv.Is(value, replicate.Own)
		case argv.Is(word, "RDB-ONLY"):
			r.RDBOnly = n != 0
		case argv.Is(word, "ACK"):
			if len(c.Args) > i+3 && argv.Is(c.Args[i+2], "FACK") {
				synced, _ := protocol.ParseInt(c.Args[i+3])
				r.NoteSynced(synced)
			}
			r.Acknowledge(n)
			return // ACK has no reply
		case argv.Is(word, "GETACK"), argv.Is(word, "VERSION"):
		case argv.Is(word, "RDB-FILTER-ONLY") && len(value) > 0:
			c.Out.Error(errRDBFilter)
			return
		case argv.Is(word, "RDB-FILTER-ONLY"):
		default:
			c.Out.Error(errReplOption(word))
			return
		}
	}
	c.Out.OK()
}

func (h Handler) sync(c *engine.Call) { h.startSync(c, replicate.Position{}, false) }

func (h Handler) psync(c *engine.Call) {
	n, ok := protocol.ParseInt(c.Args[2])
	if !ok {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	h.startSync(c, replicate.Position{ID: string(c.Args[1]), Offset: n - 1}, true)
}

// startSync turns the connection into a replica of this node.
func (h Handler) startSync(c *engine.Call, from replicate.Position, psync bool) {
	r := h.Conn.Replica()
	switch refusal := h.Follower.mode.checkSync(); {
	case r.Started(): // Redis ignores a repeated SYNC
	case h.Follower.Active():
		c.Out.Error(errNoMasterLink)
	case refusal != nil:
		c.Out.Error(refusal)
	case h.Conn.InTransaction():
		c.Out.Error(errSyncInMulti)
	default:
		r.Start(from, psync, time.Now())
	}
}

func replyDone(out *protocol.Writer, err error) {
	if err != nil {
		out.Error(err)
		return
	}
	out.OK()
}
