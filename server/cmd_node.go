package server

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// nodePatience is how long NODE's changes wait for the meta group.
const nodePatience = 5 * time.Second

// nodeCommands are what `cached status` and its like ask a running node.
func nodeCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "NODE", Group: "cluster", Since: "7.2.0", Complexity: "Depends on subcommand.",
			Summary: "Inspects and manages the nodes of a cluster.",
			Flags:   admin.Flags | command.NoMulti | command.Unbounded,
		}, sub: []local{
			{Command: command.Command{
				Name: "ACTIVITY", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of connections",
				Summary: "Returns this node's current activity as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeActivity},
			{Command: command.Command{
				Name: "CONFIG", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of settings",
				Summary: "Returns this node's settings and the source of each value as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeConfig},
			{Command: command.Command{
				Name: "DRAIN", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "node",
				Summary: "Moves all replicas off a node, but keeps the node in the cluster.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeDrain},
			{Command: command.Command{
				Name: "HISTORY", Group: "cluster", Since: "7.2.0", Complexity: "O(1)",
				Summary: "Returns this node's metrics for the last hour as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeHistory},
			{Command: command.Command{
				Name: "LIST", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Lists the nodes as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeList},
			{Command: command.Command{
				Name: "PARTITIONS", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Lists the partitions and their replicas as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodePartitions},
			{Command: command.Command{
				Name: "PREPARESTOP", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of nodes",
				Syntax:  "[UNDO]",
				Summary: "Prepares the whole cluster for shutdown, so that nodes exit without moving their data to other nodes.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodePrepareStop},
			{Command: command.Command{
				Name: "RECOVER", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "[node [node ...]]",
				Summary: "Recovers a cluster that has lost its quorum.",
				Notes:   []string{"The cluster's metadata is rebuilt from the copy on the node that receives the command. The lost nodes are declared permanently dead."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeRecover},
			{Command: command.Command{
				Name: "RECOVERSAVED", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "<KEEP | DISCARD>",
				Summary: "Recovers partitions whose data survives only in files that were saved during a shutdown.",
				Notes:   []string{"With KEEP, the partitions resume with the saved keys, whose values may be outdated. With DISCARD, the partitions restart empty."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeRecoverSaved},
			{Command: command.Command{
				Name: "REMOVE", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "node [DEAD]",
				Summary: "Drains a node and removes it from the cluster; use DEAD for a node that will never return.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeRemove},
			{Command: command.Command{
				Name: "ROTATESECRET", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Generates a new cluster secret and distributes it to all nodes.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeRotateSecret},
			{Command: command.Command{
				Name: "STATUS", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Returns the cluster's status as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeStatus},
			{Command: command.Command{
				Name: "UNDRAIN", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "node",
				Summary: "Allows a drained node to hold replicas again.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeUndrain},
			{Command: command.Command{
				Name: "VERIFY", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Checks that each partition's replicas hold the same data, and returns the result as JSON.",
				Notes:   []string{"The command compares the replicas at a point where all of them have applied the same writes. A replica that differs from the majority is rebuilt."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, run: (*session).nodeVerify},
		}},
	}
}

// Status is how the cluster stands; an error says that this node is alone.
func (srv *Server) Status(ctx context.Context) (*cluster.Status, error) {
	if srv.Node() == nil {
		return nil, admin.ErrStandalone
	}
	st := srv.Node().Status(ctx)
	st.Problems = append(st.Problems, srv.mirrorProblems()...)
	st.Lookups = srv.recentLookups()
	return st, nil
}

func (s *session) nodeStatus(c *engine.Call) {
	s.showStatus(c, func(st *cluster.Status) any { return st })
}
func (s *session) nodeList(c *engine.Call) {
	s.showStatus(c, func(st *cluster.Status) any { return st.Nodes })
}
func (s *session) nodePartitions(c *engine.Call) {
	s.showStatus(c, func(st *cluster.Status) any { return st.Partitions })
}

// nodeVerify compares replicas by the logs of their partitions: no client waits for it.
func (s *session) nodeVerify(c *engine.Call) {
	if s.srv.Node() == nil {
		c.Out.Error(admin.ErrStandalone)
		return
	}
	b, err := json.Marshal(s.srv.shards.VerifyAll(context.Background()))
	if err != nil {
		c.Out.Error(admin.ErrCluster(err))
		return
	}
	c.Out.Bulk(b)
}

func (s *session) showStatus(c *engine.Call, part func(*cluster.Status) any) {
	st, err := s.srv.Status(context.Background())
	if err != nil {
		c.Out.Error(err)
		return
	}
	b, err := json.Marshal(part(st))
	if err != nil {
		c.Out.Error(admin.ErrCluster(err))
		return
	}
	c.Out.Bulk(b)
}

func (s *session) nodeDrain(c *engine.Call)   { s.changeNode(c, meta.Drain) }
func (s *session) nodeUndrain(c *engine.Call) { s.changeNode(c, meta.Undrain) }

// nodeRemove has a node leave the table. DEAD is an operator's word that it runs
// no more: not taken while it answers.
func (s *session) nodeRemove(c *engine.Call) {
	switch {
	case len(c.Args) == 3:
		s.changeNode(c, meta.Remove)
	case len(c.Args) == 4 && argv.Is(c.Args[3], "DEAD"):
		if s.srv.Node() != nil && s.srv.Node().Answers(cluster.NodeID(c.Args[2])) {
			c.Out.Error(errNodeAlive)
			return
		}
		s.changeNode(c, meta.GiveUp)
	default:
		c.Out.Error(protocol.ErrSyntax)
	}
}

func (s *session) nodePrepareStop(c *engine.Call) {
	switch {
	case len(c.Args) == 2:
		s.changeMeta(c, meta.Command{Kind: meta.PrepareStop})
	case len(c.Args) == 3 && argv.Is(c.Args[2], "UNDO"):
		s.changeMeta(c, meta.Command{Kind: meta.CancelStop})
	default:
		c.Out.Error(protocol.ErrSyntax)
	}
}

// nodeRotateSecret is for a cluster that has no cluster-secret of its owner's.
func (s *session) nodeRotateSecret(c *engine.Call) {
	if s.srv.clusterSecrets() != nil {
		c.Out.Error(errSecretSet)
		return
	}
	s.changeMeta(c, meta.Command{Kind: meta.RotateSecret, Secret: secret.New().Text()})
}

func (s *session) changeNode(c *engine.Call, kind meta.Kind) {
	s.changeMeta(c, meta.Command{Kind: kind, ID: cluster.NodeID(c.Args[2])})
}

// changeMeta commits a change of the metadata, and answers how that went.
func (s *session) changeMeta(c *engine.Call, change meta.Command) {
	if s.srv.Node() == nil {
		c.Out.Error(admin.ErrStandalone)
		return
	}
	if s.srv.admission.joining.Load() { // who may do this is not known yet
		c.Out.Error(admin.ErrNotJoined)
		return
	}
	done := make(chan error, 1)
	s.srv.Node().ProposeMeta(change, func(err error) { done <- err })
	select {
	case err := <-done:
		verdict(c, err)
	case <-time.After(nodePatience):
		c.Out.Error(admin.ErrCluster(cluster.ErrUnknown))
	}
}

func verdict(c *engine.Call, err error) {
	if err != nil {
		c.Out.Error(admin.ErrCluster(err))
		return
	}
	c.Out.OK()
}

func (s *session) nodeRecover(c *engine.Call) {
	if s.srv.Node() == nil {
		c.Out.Error(admin.ErrStandalone)
		return
	}
	if !s.mayRecover() {
		c.Out.Error(errRecoverRemotely)
		return
	}
	var lost []cluster.NodeID
	for _, id := range c.Args[2:] {
		lost = append(lost, cluster.NodeID(id))
	}
	ctx, cancel := context.WithTimeout(context.Background(), 4*nodePatience)
	defer cancel()
	verdict(c, s.srv.Node().Recover(ctx, lost))
}

// mayRecover reports whether the client's permission to recover can be trusted. A restarted node
// may have users or a password in metadata that it cannot apply yet. It then trusts only its own host.
func (s *session) mayRecover() bool {
	applied, stored := s.srv.Node().Meta(), s.srv.Node().StoredMeta()
	if maps.Equal(applied.Users, stored.Users) && applied.Settings["requirepass"] == stored.Settings["requirepass"] {
		return true
	}
	local, _, _ := net.SplitHostPort(s.conn.LocalAddr())
	remote, _, _ := net.SplitHostPort(s.conn.RemoteAddr())
	return s.onThisMachine() || local == remote
}

func (s *session) nodeRecoverSaved(c *engine.Call) {
	switch keep := argv.Is(c.Args[2], "KEEP"); {
	case !keep && !argv.Is(c.Args[2], "DISCARD"):
		c.Out.Error(protocol.ErrSyntax)
	case s.srv.Node() == nil:
		c.Out.Error(admin.ErrStandalone)
	case s.srv.admission.joining.Load():
		c.Out.Error(admin.ErrNotJoined)
	default:
		ctx, cancel := context.WithTimeout(context.Background(), nodePatience)
		defer cancel()
		verdict(c, s.srv.Node().RecoverSaved(ctx, keep))
	}
}
