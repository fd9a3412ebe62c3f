package server

import (
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// serverCommands are those about the process and its place among others.
func serverCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "BGREWRITEAOF", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Rewrites the append-only file in the background.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading,
		}, run: (*session).bgRewriteAOF},
		{Command: command.Command{
			Name: "BGSAVE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "[SCHEDULE]",
			Summary: "Writes a snapshot in the background.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading,
		}, run: (*session).bgSave},
		{Command: command.Command{
			Name: "INFO", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "[section [section ...]]",
			Summary: "Reports the node's state and statistics.",
			Flags:   admin.AlwaysFlags, Categories: command.CatDangerous, Tips: []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
		}, run: (*session).info, early: true, unlocked: infoIsUnlocked},
		{Command: command.Command{
			Name: "LASTSAVE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Returns the time of the last successful save.",
			Flags:   admin.AlwaysFlags | command.Fast, Categories: command.CatAdmin | command.CatDangerous, Tips: []string{admin.TipVaries},
		}, run: (*session).lastSave},
		{Command: command.Command{
			Name: "MONITOR", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Streams every command that the node runs.",
			Flags:   admin.Flags,
		}, run: (*session).monitor},
		{Command: command.Command{
			Name: "SAVE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Writes a snapshot and waits for it to complete.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti | command.Unbounded,
		}, run: (*session).save},
		{Command: command.Command{
			Name: "TIME", Group: "server", Since: "2.6.0", Complexity: "O(1)",
			Summary: "Returns the node's Unix time as seconds and microseconds.",
			Flags:   admin.AlwaysFlags | command.Fast, Tips: []string{admin.TipVaries},
		}, run: (*session).clock, early: true},
		{Command: command.Command{
			Name: "WAIT", Group: "connection", Since: "3.0.0", Complexity: "O(1)",
			Syntax:  "numreplicas timeout",
			Summary: "Waits until replicas have received this connection's writes.",
			Tips:    []string{admin.TipAllShards, admin.TipMin},
		}, run: (*session).wait},
		{Command: command.Command{
			Name: "WAITAOF", Group: "connection", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "numlocal numreplicas timeout",
			Summary: "Waits until this connection's writes are on disk.",
			Flags:   command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipMin},
		}, run: (*session).waitAOF},
	}
}

func (s *session) info(c *engine.Call) {
	names := argv.Strings(c.Args[1:])
	counts := s.srv.shards != nil && keyspaceSection.wanted(names)
	reply := func(out *protocol.Writer, _ func() bool) {
		v := &infoView{srv: s.srv, now: time.Now()}
		if !c.Scripted { // what scripts may ask for needs no more
			v = s.srv.look()
		}
		v.clusterPort, v.standalone = s.onClusterPort, s.seesOneServer()
		if counts {
			v.ks.Databases = s.srv.shards.Databases(s.onClusterPort)
		}
		out.Verbatim("txt", infoText(v.sections(names)))
	}
	if counts && !s.onClusterPort && !s.onWorker() {
		s.putAside(c, reply)
		return
	}
	reply(c.Out, nil)
}

func (s *session) clock(c *engine.Call) {
	if !c.Scripted || c.Clock == 0 { // to a script time stands still
		c.Clock = s.srv.now().UnixMicro()
	}
	c.Out.Array(2)
	c.Out.BulkInt(c.Clock / 1e6)
	c.Out.BulkInt(c.Clock % 1e6)
}

// wait waits for replicas, within a script or EXEC for none.
func (s *session) wait(c *engine.Call) {
	n, err := waitArgs(c.Args[1:])
	switch {
	case err != nil:
		c.Out.Error(err)
	case s.srv.isReplica():
		c.Out.Error(errWaitBehind)
	case s.srv.clustered():
		c.Out.Int(s.srv.majorityCopies())
	default:
		timeout, _ := protocol.ParseInt(c.Args[2])
		s.waitForReplicas(c, n, timeout)
	}
}

func (s *session) waitAOF(c *engine.Call) {
	local, err := waitArgs(c.Args[1:])
	switch {
	case err != nil:
		c.Out.Error(err)
	case local > 1:
		c.Out.Error(admin.ErrRange(0, 1))
	case c.Scripted: // it waits for nothing
		c.Out.Array(2)
		c.Out.Int(0)
		c.Out.Int(0)
	case local > 0 && !s.srv.disk.Flush():
		c.Out.Error(errNoAOF)
	case local > 0:
		c.Out.Array(2)
		c.Out.Int(1)
		c.Out.Int(0)
	default:
		c.Out.Array(2)
		c.Out.Int(0)
		c.Out.Int(0)
	}
}

// waitArgs reads counts and, last, a timeout; it returns the first count.
func waitArgs(args [][]byte) (first int64, err error) {
	for i, a := range args {
		n, ok := protocol.ParseInt(a)
		timeout := i == len(args)-1
		switch {
		case !ok && timeout:
			return 0, admin.ErrTimeout
		case !ok:
			return 0, protocol.ErrNotInteger
		case n < 0 && timeout:
			return 0, admin.ErrNegativeTimeout
		case n < 0 && len(args) == 3:
			return 0, protocol.ErrNotPositive
		}
		if i == 0 {
			first = n
		}
	}
	return first, nil
}
