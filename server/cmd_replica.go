package server

import (
	"context"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/replicas"
	"github.com/cachedserver/cached/server/replicate"
)

// replicaCommands are those by which nodes follow each other.
func replicaCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "FAILOVER", Group: "server", Since: "6.2.0", Complexity: "O(1)",
			Syntax:  "[TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]",
			Summary: "Not supported: a cluster fails over automatically, and you can promote a standalone replica with REPLICAOF NO ONE.",
			Flags:   command.Admin | command.NoScript | command.Stale,
		}, run: (*session).noFailover},
		{Command: command.Command{
			Name: "PSYNC", Group: "server", Since: "2.8.0", Complexity: "O(1)",
			Syntax:  "replicationid offset",
			Summary: "Starts or resumes the replication stream for a replica.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti, Arity: -3,
		}, run: (*session).psync},
		{Command: command.Command{
			Name: "REPLCONF", Group: "server", Since: "3.0.0", Complexity: "O(1)",
			Syntax:  "[option value [option value ...]]",
			Summary: "Exchanges replication options and offsets between a master and a replica.",
			Flags:   admin.Flags | command.AllowBusy,
		}, run: (*session).replConf},
		{Command: command.Command{
			Name: "REPLICAOF", Group: "server", Since: "5.0.0", Complexity: "O(1)",
			Syntax:  "<host port | NO ONE>",
			Summary: "Starts or stops replicating from another server.",
			Flags:   command.Admin | command.NoScript | command.Stale | command.NoAsyncLoading | command.Unbounded,
		}, run: (*session).replicaOf, makesReplica: true},
		{Command: command.Command{
			Name: "ROLE", Group: "server", Since: "2.8.12", Complexity: "O(1)",
			Summary: "Reports whether the node is a master or a replica.",
			Flags:   admin.ClientFlags | command.Fast, Categories: command.CatAdmin | command.CatDangerous,
		}, run: (*session).role, early: true},
		{Command: command.Command{
			Name: "SLAVEOF", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "<host port | NO ONE>",
			Summary: "Starts or stops replicating from another server; this is the old name of REPLICAOF.",
			Flags:   command.Admin | command.NoScript | command.Stale | command.NoAsyncLoading | command.Unbounded,
		}, run: (*session).replicaOf, makesReplica: true},
		{Command: command.Command{
			Name: "SYNC", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Sends a snapshot followed by the replication stream.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti,
		}, run: (*session).sync},
	}
}

func (s *session) noFailover(c *engine.Call) { c.Out.Error(errNoFailover) }

// replicaOf is on a worker: the end of a link waits for what is on the way.
func (s *session) replicaOf(c *engine.Call) {
	if s.srv.clustered() {
		c.Out.Error(errFollowInCluster)
		return
	}
	if argv.Is(c.Args[1], "NO") && argv.Is(c.Args[2], "ONE") {
		replyDone(c.Out, s.srv.promote())
		return
	}
	port, ok := protocol.ParseInt(c.Args[2])
	if !ok || port < 0 || port > 65535 {
		c.Out.Error(errMasterPort)
		return
	}
	already, err := s.srv.replicateFrom(string(c.Args[1]), int(port))
	if already {
		c.Out.Simple("OK Already connected to specified master")
		return
	}
	replyDone(c.Out, err)
}

func (s *session) role(c *engine.Call) {
	f := &s.srv.master
	l := f.current()
	if l == nil {
		s.masterRole(c)
		return
	}
	f.mu.Lock()
	host, port := f.host, f.port
	f.mu.Unlock()
	c.Out.Array(5)
	c.Out.BulkString("slave")
	c.Out.BulkString(host)
	c.Out.Int(int64(port))
	c.Out.BulkString(l.State().String())
	c.Out.Int(offsetOf(l))
}

// offsetOf is -1 before anything was copied.
func offsetOf(l *replicate.Link) int64 {
	if p := l.Position(); p.ID != "" {
		return p.Offset
	}
	return -1
}

// masterInfo writes what INFO says of a node that follows.
func (srv *Server) masterInfo(f *fields, l *replicate.Link) {
	n := &srv.master
	n.mu.Lock()
	host, port := n.host, n.port
	n.mu.Unlock()
	g, now := l.Figures(), time.Now().UnixMilli()
	ago := int64(-1)
	if g.Heard > 0 {
		ago = (now - g.Heard) / 1000
	}
	f.text("role", "slave")
	f.text("master_host", host)
	f.ints("master_port", int64(port))
	f.text("master_link_status", map[bool]string{true: "up", false: "down"}[g.State == replicate.Connected])
	f.ints("master_last_io_seconds_ago", ago, "master_sync_in_progress", one(g.State == replicate.Syncing),
		"slave_read_repl_offset", max(offsetOf(l), 0), "slave_repl_offset", max(offsetOf(l), 0))
	if g.State == replicate.Syncing {
		p := srv.disk.Progress()
		f.ints("master_sync_total_bytes", p.Total.Load(), "master_sync_read_bytes", p.Done.Load())
	}
	if g.State != replicate.Connected {
		f.ints("master_link_down_since_seconds", (now-g.Down)/1000)
		if g.Broken != nil {
			f.text("cached_master_link_error", g.Broken.Error())
		}
	}
	f.ints("slave_priority", srv.config.Int("replica-priority"), "slave_read_only", one(srv.config.Bool("replica-read-only")), "replica_announced", 1)
	f.ints("cached_master_full_syncs", g.Full, "cached_master_partial_syncs", g.Partial, "cached_master_failed_commands", n.faults.Load())
	if why := n.fault.Load(); why != nil {
		f.text("cached_master_last_failure", *why)
	}
}

// asReplica is what the session said of itself as a replica, made if it said nothing.
func (s *session) asReplica() *replicas.Replica {
	r := s.replica.Load()
	if r == nil {
		r = s.srv.replicas.NewReplica(s.conn)
		s.replica.Store(r)
	}
	return r
}

func (s *session) replConf(c *engine.Call) {
	if len(c.Args)%2 == 0 {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	r := s.asReplica()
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
			r.Acknowledge(n)
			return // nobody waits for a reply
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

func (s *session) sync(c *engine.Call) { s.become(c, replicate.Position{}, false) }

func (s *session) psync(c *engine.Call) {
	n, ok := protocol.ParseInt(c.Args[2])
	if !ok {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	s.become(c, replicate.Position{ID: string(c.Args[1]), Offset: n - 1}, true)
}

// become makes the session a replica.
func (s *session) become(c *engine.Call, from replicate.Position, psync bool) {
	r := s.asReplica()
	switch {
	case r.Started(): // again, as Redis ignores it
	case s.srv.isReplica():
		c.Out.Error(errNoMasterLink)
	case s.srv.clustered():
		c.Out.Error(errSyncInCluster)
	case s.inMulti(), s.execTx != nil:
		c.Out.Error(errSyncInMulti)
	default:
		r.Start(from, psync, s.srv.now())
	}
}

// waitForReplicas answers WAIT at once if it can; else how it goes on.
func (s *session) waitForReplicas(c *engine.Call, n, timeout int64) {
	all := s.srv.replicas
	ends := all.Ends()
	have := all.Having(ends)
	if have >= n || s.execTx != nil || s.conn == nil || c.Scripted {
		c.Out.Int(have)
		return
	}
	all.AskAll()
	s.putAside(c, func(out *protocol.Writer, gone func() bool) {
		ctx, stop := context.Background(), func() {}
		if timeout > 0 {
			ctx, stop = context.WithTimeout(ctx, time.Duration(timeout)*time.Millisecond)
		}
		defer stop()
		out.Int(all.Await(ctx, n, ends, gone))
	})
}
