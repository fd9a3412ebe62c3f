package replication

import (
	"context"
	"math"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// WaitCommands returns WAIT and WAITAOF.
func WaitCommands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "WAIT", Group: "connection", Since: "3.0.0", Complexity: "O(1)",
			Syntax:  "numreplicas timeout",
			Summary: "Waits until replicas have received this connection's writes.",
			Tips:    []string{admin.TipAllShards, admin.TipMin},
		}, Run: Handler.wait},
		{Command: command.Command{
			Name: "WAITAOF", Group: "connection", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "numlocal numreplicas timeout",
			Summary: "Waits until this connection's writes are on disk.",
			Notes: []string{
				"The command starts the fsync itself, so it does not wait for the next one of `appendfsync everysec`. " +
					"A standalone node that has just enabled `appendonly` counts only after the log's first snapshot is complete.",
				"In a cluster, `numlocal` refers to the leaders of the partitions, and `numreplicas` to their followers. The reply counts at most `numreplicas` followers. " +
					"If fewer are reachable, the command returns as soon as a majority has synced. " +
					"On the cluster port, the command covers the partitions that the connection has written to. On other ports, it covers all partitions.",
				"In a cache database, which has no disk, both counts are 0 and the command returns immediately.",
			},
			Tips: []string{admin.TipAllShards, admin.TipMin},
		}, Run: Handler.waitAOF},
	}
}

func (h Handler) wait(c *engine.Call) {
	n, err := parseWaitArgs(c.Args[1:])
	switch {
	case err != nil:
		c.Out.Error(err)
	case h.Follower.Active():
		c.Out.Error(errWaitOnReplica)
	default:
		h.Follower.mode.wait(h, c, n)
	}
}

func (h Handler) waitAOF(c *engine.Call) {
	local, err := parseWaitArgs(c.Args[1:])
	switch {
	case err != nil:
		c.Out.Error(err)
	case local > 1:
		c.Out.Error(admin.ErrRange(0, 1))
	case c.Scripted: // a script never waits
		writeSynced(c.Out, cluster.Synced{})
	default:
		replicas, _ := protocol.ParseInt(c.Args[2])
		h.Follower.mode.waitAOF(h, c, cluster.Synced{Leader: local > 0, Followers: int(min(replicas, math.MaxInt32))})
	}
}

// writeSynced writes the reply of WAITAOF.
func writeSynced(out *protocol.Writer, s cluster.Synced) {
	local := int64(0)
	if s.Leader {
		local = 1
	}
	out.Array(2)
	out.Int(local)
	out.Int(int64(s.Followers))
}

// waitInBackground suspends the connection while wait runs. ctx ends with the timeout, which is the last argument of c.
func (h Handler) waitInBackground(c *engine.Call, wait func(ctx context.Context, out *protocol.Writer, gone func() bool)) {
	timeout, _ := protocol.ParseInt(c.Args[len(c.Args)-1])
	h.Conn.Background(c, func(out *protocol.Writer, gone func() bool) {
		ctx, stop := context.Background(), func() {}
		if timeout > 0 && timeout <= math.MaxInt64/int64(time.Millisecond) {
			ctx, stop = context.WithTimeout(ctx, time.Duration(timeout)*time.Millisecond)
		}
		defer stop()
		wait(ctx, out, gone)
	})
}

// parseWaitArgs checks one or more counts followed by a timeout, and returns the first count.
func parseWaitArgs(args [][]byte) (first int64, err error) {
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
