package replication

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/membership"
)

// mode is the behavior that differs between standalone and cluster nodes.
type mode interface {
	checkFollow() error                      // may the node have a master?
	checkSync() error                        // may the node have replicas?
	role(h Handler, c *engine.Call)          // replies to ROLE on a node without a master
	wait(h Handler, c *engine.Call, n int64) // replies to a valid WAIT for n replicas
}

// standalone is the mode of a node that can take part in Redis replication.
type standalone struct{}

func (standalone) checkFollow() error { return nil }
func (standalone) checkSync() error   { return nil }

func (standalone) role(h Handler, c *engine.Call) {
	c.Out.Array(3)
	c.Out.BulkString("master")
	c.Out.Int(h.Follower.o.Replicas.Position().Offset)
	mark, n := c.Out.Deferred(), 0
	for _, r := range h.Follower.o.Replicas.List() {
		at := r.Status(time.Now())
		if !at.Online {
			continue
		}
		c.Out.Array(3)
		c.Out.BulkString(at.Host)
		c.Out.BulkString(strconv.Itoa(at.Port))
		c.Out.BulkInt(at.Acked)
		n++
	}
	c.Out.FillArray(mark, n)
}

func (standalone) wait(h Handler, c *engine.Call, n int64) {
	timeout, _ := protocol.ParseInt(c.Args[2])
	all := h.Follower.o.Replicas
	ends := all.Ends()
	have := all.Having(ends)
	if have >= n || !h.Conn.MayBlock() || c.Scripted {
		c.Out.Int(have)
		return
	}
	all.AskAll()
	h.Conn.Background(c, func(out *protocol.Writer, gone func() bool) {
		ctx, stop := context.Background(), func() {}
		if timeout > 0 {
			ctx, stop = context.WithTimeout(ctx, time.Duration(timeout)*time.Millisecond)
		}
		defer stop()
		out.Int(all.Await(ctx, n, ends, gone))
	})
}

// clustered is the mode of a cluster node, which replicates through Raft instead.
type clustered struct{ member *membership.Membership }

func (clustered) checkFollow() error { return ErrClusterNode }
func (clustered) checkSync() error   { return errSyncInCluster }

func (clustered) role(h Handler, c *engine.Call) { h.Conn.ClusterRole(c) }

// wait replies immediately, because a write is acknowledged only after a majority has it.
func (m clustered) wait(_ Handler, c *engine.Call, _ int64) { c.Out.Int(m.guaranteedReplicas()) }

// guaranteedReplicas returns how many replicas besides the leader have every acknowledged write.
func (m clustered) guaranteedReplicas() int64 {
	if m.member.Node() == nil {
		return 0
	}
	least := int64(math.MaxInt64)
	for _, p := range m.member.Node().Topology().Partitions {
		least = min(least, majorityFollowers(p))
	}
	return least
}
