package clusteradmin

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// changeTimeout limits how long a change waits for the metadata group.
const changeTimeout = 5 * time.Second

// NodeCommands returns NODE, which `cached status` and related tools send.
func NodeCommands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "NODE", Group: "cluster", Since: "7.2.0", Complexity: "Depends on subcommand.",
			Summary: "Inspects and manages the nodes of a cluster.",
			Flags:   admin.Flags | command.NoMulti | command.Unbounded,
		}, Subcommands: []admin.Command[Handler]{
			{Command: command.Command{
				Name: "ACTIVITY", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of connections",
				Summary: "Returns this node's current statistics as JSON, including hot keys and slow commands.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeActivity},
			{Command: command.Command{
				Name: "ADVICE", Group: "cluster", Since: "7.2.0", Complexity: "O(1)",
				Summary: "Returns the predicted hit ratios for other memory limits and eviction policies as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeAdvice},
			{Command: command.Command{
				Name: "CENSUS", Syntax: "[prefix [prefix ...]]", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of keys",
				Summary: "Counts the keys and bytes of the partitions that this node leads by database, prefix and TTL, as JSON.",
				Notes:   []string{"Use cached eviction, which adds up all nodes. The command requires permission to run HOTKEYS."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeCensus},
			{Command: command.Command{
				Name: "COLOCATE", Syntax: "prefix [prefix ...] [DROPEVICTABLE] [IFRULES rules]", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of keys",
				Summary: "Keeps the keys with some prefixes in one partition, and moves the existing ones there.",
				Notes: []string{
					"`!prefix` withdraws a prefix, and `!*` withdraws all. Use cached colocate, which shows the consequences first.",
					"DROPEVICTABLE allows evicting withdrawn keys if the move is too large otherwise. With IFRULES, the command fails if the rules differ from that space-separated list.",
				},
				Flags: admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeColocate},
			{Command: command.Command{
				Name: "COLOCATION", Syntax: "[prefix [prefix ...] [DROPEVICTABLE]]", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of keys",
				Summary: "Returns the effect of NODE COLOCATE as JSON, and changes nothing.",
				Notes:   []string{"Without arguments, it proposes the prefixes that recent transactions used. That requires permission to run HOTKEYS."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeColocation},
			{Command: command.Command{
				Name: "CONFIG", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of settings",
				Syntax:  "[RESTART | CHECK parameter value [parameter value ...] | SAVE parameter [parameter ...] | STAGE parameter value [parameter value ...]]",
				Summary: "Returns this node's settings as JSON, including where each value came from.",
				Notes: []string{
					"RESTART returns the settings that a restart would change, and the configured settings and users that are overridden.",
					"CHECK validates values without applying them, and requires permission to run CONFIG SET.",
					"SAVE writes the named settings to the configuration file, and requires permission to run CONFIG REWRITE.",
					"STAGE writes values that need a restart to the configuration file, and requires both permissions.",
				},
				Flags: admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeConfig, Secret: Handler.isSecretSetting, Subjects: Handler.savedSettings},
			{Command: command.Command{
				Name: "DRAIN", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "node",
				Summary: "Moves all replicas off a node, but keeps the node in the cluster.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeDrain},
			{Command: command.Command{
				Name: "EVENTS", Group: "cluster", Since: "7.2.0", Complexity: "O(1)",
				Summary: "Returns the cluster's recent events as JSON, newest first.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeEvents},
			{Command: command.Command{
				Name: "HISTORY", Group: "cluster", Since: "7.2.0", Complexity: "O(1)",
				Summary: "Returns this node's metrics for the last hour as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeHistory},
			{Command: command.Command{
				Name: "EXPLAIN", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of recorded removals with the key's prefix",
				Syntax:  "name [DB index]",
				Summary: "Describes a key as JSON, or returns why and when it was removed.",
				Notes:   []string{"The default database is 0. The command requires permission to run EXISTS on the key."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeExplain},
			{Command: command.Command{
				Name: "KEYS", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of keys, which are scanned in the background",
				Syntax:  "[LOCAL] [HOT count | DATABASES]",
				Summary: "Returns the cluster's databases, key prefixes, largest keys, hot keys and slow commands as JSON.",
				Notes: []string{
					"LOCAL covers only this node. HOT returns only hot keys, and DATABASES only the totals of each database. Neither starts a scan.",
					"Key names and databases require permission to run HOTKEYS, and slow commands require permission to run SLOWLOG GET.",
				},
				Flags: admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeKeys},
			{Command: command.Command{
				Name: "LIST", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Lists the nodes as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeList},
			{Command: command.Command{
				Name: "PARTITIONS", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Lists the partitions and their replicas as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodePartitions},
			{Command: command.Command{
				Name: "PREPARESTOP", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of nodes",
				Syntax:  "[UNDO]",
				Summary: "Prepares the whole cluster for shutdown.",
				Notes:   []string{"When you stop several nodes, the cluster may start moving their data to the remaining nodes. This command prevents that move."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodePrepareStop},
			{Command: command.Command{
				Name: "RECOVER", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "[node [node ...]]",
				Summary: "Recovers a cluster that has lost its quorum.",
				Notes:   []string{"Send the command to a surviving node. That node rebuilds the cluster from its own copy of the cluster metadata. The lost nodes are declared permanently dead."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeRecover},
			{Command: command.Command{
				Name: "RECOVERSAVED", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "<KEEP | DISCARD>",
				Summary: "Recovers unavailable partitions from the files that nodes saved at shutdown.",
				Notes:   []string{"Use this command when the files saved at shutdown are the only remaining copy of the data. KEEP restores the saved keys, which may be outdated. DISCARD restarts the partitions with no keys."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeRecoverSaved},
			{Command: command.Command{
				Name: "REMOVE", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "node [DEAD]",
				Summary: "Moves all replicas off a node, then removes the node from the cluster.",
				Notes:   []string{"If the node has failed permanently, add DEAD."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeRemove},
			{Command: command.Command{
				Name: "ROTATESECRET", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Generates a new cluster secret and distributes it to all nodes.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeRotateSecret},
			{Command: command.Command{
				Name: "SETKIND", Syntax: "<kind: CACHE | DURABLE> index [index ...]", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of keys",
				Summary: "Moves databases to the cache partitions or the durable ones, and deletes their keys.",
				Notes: []string{
					"Use cached eviction, which shows the consequences first. A database that already has the kind keeps its keys.",
					"A cache database needs a rule from PREFIX SETDB that evicts its keys, and must have no protected keys or mirrored values. The command requires permission to run FLUSHDB.",
				},
				Flags: admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeSetKind},
			{Command: command.Command{
				Name: "SPLIT", Syntax: "[kind: CACHE | DURABLE | COLOCATE prefixes]", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of keys",
				Summary: "Splits the only cache partition, or the only durable partition, into 16.",
				Notes: []string{
					"A split cannot be undone. Use cached split, which shows the consequences first.",
					"The default is CACHE if the cluster has a cache database. DURABLE first colocates the prefixes that recent transactions used. COLOCATE is DURABLE, but replaces them with a space-separated list, which may be empty.",
				},
				Flags: admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeSplit},
			{Command: command.Command{
				Name: "STATUS", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Returns the cluster's status as JSON.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeStatus},
			{Command: command.Command{
				Name: "UNDRAIN", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Syntax:  "node",
				Summary: "Allows a drained node to hold replicas again.",
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeUndrain},
			{Command: command.Command{
				Name: "VERIFY", Group: "cluster", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
				Summary: "Checks that each partition's replicas hold the same data, and returns the result as JSON.",
				Notes:   []string{"The replicas are compared at the same position in the replication log, so lag does not affect the result. If a replica differs from the majority, the cluster rebuilds that replica."},
				Flags:   admin.Flags | command.NoMulti | command.Unbounded,
			}, Run: Handler.nodeVerify},
		}},
	}
}

// inCluster is the gate of the NODE subcommands that need a cluster. It returns the cluster node, or
// replies with an error. Handlers call it after checking their arguments, because syntax errors take precedence.
func (h Handler) inCluster(c *engine.Call) (*cluster.Node, bool) {
	node := h.member.Node()
	switch {
	case node != nil:
	case h.shared.Joining():
		c.Out.Error(admin.ErrNotJoined)
	default:
		c.Out.Error(admin.ErrStandalone)
	}
	return node, node != nil
}

// joined is like inCluster, but also refuses until the node has applied the cluster's users, because
// the client's permissions are unknown before then.
func (h Handler) joined(c *engine.Call) (*cluster.Node, bool) {
	node, ok := h.inCluster(c)
	if ok && h.shared.Joining() {
		c.Out.Error(admin.ErrNotJoined)
		return nil, false
	}
	return node, ok
}

func (h Handler) nodeActivity(c *engine.Call) { replyJSON(c, h.reports.Activity(h.Conn.MayRun)) }

func (h Handler) nodeEvents(c *engine.Call) { replyJSON(c, h.reports.Events()) }

func (h Handler) nodeHistory(c *engine.Call) { replyJSON(c, h.reports.History()) }

func (h Handler) nodeAdvice(c *engine.Call) { replyJSON(c, h.reports.Advice()) }

func (h Handler) nodeStatus(c *engine.Call) {
	h.showStatus(c, func(st *cluster.Status) any { return st })
}

func (h Handler) nodeList(c *engine.Call) {
	h.showStatus(c, func(st *cluster.Status) any { return st.Nodes })
}

func (h Handler) nodePartitions(c *engine.Call) {
	h.showStatus(c, func(st *cluster.Status) any { return st.Partitions })
}

func (h Handler) showStatus(c *engine.Call, part func(*cluster.Status) any) {
	st, err := h.reports.Status(context.Background())
	if err != nil {
		c.Out.Error(err)
		return
	}
	if (len(st.Costly) > 0 || st.Colocation != nil) && !h.Conn.MayRun("HOTKEYS") {
		st.HideKeyNames()
	}
	replyJSON(c, part(st))
}

// nodeVerify compares replicas through the logs of their partitions, so it delays no client.
func (h Handler) nodeVerify(c *engine.Call) {
	if _, ok := h.inCluster(c); ok {
		replyJSON(c, h.partitions.VerifyAll(context.Background()))
	}
}

func (h Handler) nodeDrain(c *engine.Call) { h.changeNode(c, meta.Drain) }

func (h Handler) nodeUndrain(c *engine.Call) { h.changeNode(c, meta.Undrain) }

// nodeRemove removes a node from the cluster. It refuses the DEAD option while that node responds.
func (h Handler) nodeRemove(c *engine.Call) {
	switch {
	case len(c.Args) == 3:
		h.changeNode(c, meta.Remove)
	case len(c.Args) == 4 && argv.Is(c.Args[3], "DEAD"):
		if node := h.member.Node(); node != nil && node.Answers(cluster.NodeID(c.Args[2])) {
			c.Out.Error(errNodeAlive)
			return
		}
		h.changeNode(c, meta.GiveUp)
	default:
		c.Out.Error(protocol.ErrSyntax)
	}
}

func (h Handler) nodePrepareStop(c *engine.Call) {
	switch {
	case len(c.Args) == 2:
		h.changeMeta(c, meta.Command{Kind: meta.PrepareStop})
	case len(c.Args) == 3 && argv.Is(c.Args[2], "UNDO"):
		h.changeMeta(c, meta.Command{Kind: meta.CancelStop})
	default:
		c.Out.Error(protocol.ErrSyntax)
	}
}

// nodeRotateSecret replaces a generated secret. It refuses to replace a configured cluster-secret.
func (h Handler) nodeRotateSecret(c *engine.Call) {
	configured, _ := secret.ParseRing(h.config.String("cluster-secret")) //nolint:errcheck // the configuration has validated it
	if configured != nil {
		c.Out.Error(errSecretSet)
		return
	}
	h.changeMeta(c, meta.Command{Kind: meta.RotateSecret, Secret: secret.New().Text()})
}

func (h Handler) changeNode(c *engine.Call, kind meta.Kind) {
	h.changeMeta(c, meta.Command{Kind: kind, ID: cluster.NodeID(c.Args[2])})
}

// changeMeta commits a change to the metadata and replies with the outcome.
func (h Handler) changeMeta(c *engine.Call, change meta.Command) {
	node, ok := h.joined(c)
	if !ok {
		return
	}
	replyOutcome(c, commit(node.ProposeMeta, change))
}

func (h Handler) nodeRecover(c *engine.Call) {
	node, ok := h.inCluster(c)
	if !ok {
		return
	}
	if !permissionsApplied(node) && !h.Conn.OnThisHost() {
		c.Out.Error(errRecoverRemotely)
		return
	}
	var lost []cluster.NodeID
	for _, id := range c.Args[2:] {
		lost = append(lost, cluster.NodeID(id))
	}
	ctx, cancel := context.WithTimeout(context.Background(), 4*changeTimeout)
	defer cancel()
	before := node.StoredMeta()
	err := node.Recover(ctx, lost)
	if errors.Is(err, cluster.ErrUnsent) { // earlier steps of the recovery may have taken effect
		err = errtext.Classify(cluster.ErrUnknown, err)
	}
	if gone := givenUp(lost, before, node.StoredMeta(), err); len(gone) > 0 {
		h.Conn.NoteChange(activity.KindFailover, "a forced recovery gave up nodes, so acknowledged writes may be lost", strings.Join(gone, " "))
	}
	replyOutcome(c, err)
}

// givenUp returns the members that a recovery has given up, or may have. A recovery that fails can have given up some.
func givenUp(named []cluster.NodeID, before, after *meta.State, outcome error) (gone []string) {
	isMember := func(s *meta.State, id cluster.NodeID) bool {
		return s.Nodes[id] != nil && s.Nodes[id].State != meta.Removed
	}
	for _, id := range named {
		if isMember(before, id) && (mayBeCommitted(outcome) || !isMember(after, id)) {
			gone = append(gone, string(id))
		}
	}
	return gone
}

func mayBeCommitted(outcome error) bool {
	return outcome == nil || errors.Is(outcome, cluster.ErrUnknown)
}

// permissionsApplied reports whether the node's permission checks can be trusted. A restarted node
// may have users or a password in metadata that it cannot apply yet.
func permissionsApplied(node *cluster.Node) bool {
	applied, stored := node.Meta(), node.StoredMeta()
	return maps.Equal(applied.Users, stored.Users) && applied.Settings["requirepass"] == stored.Settings["requirepass"]
}

func (h Handler) nodeRecoverSaved(c *engine.Call) {
	keep := argv.Is(c.Args[2], "KEEP")
	if !keep && !argv.Is(c.Args[2], "DISCARD") {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	if node, ok := h.joined(c); ok {
		ctx, cancel := context.WithTimeout(context.Background(), changeTimeout)
		defer cancel()
		err := node.RecoverSaved(ctx, keep)
		if mayBeCommitted(err) {
			h.Conn.NoteChange(activity.KindFailover, "a forced recovery restarted partitions, so acknowledged writes may be lost", string(c.Args[2]))
		}
		replyOutcome(c, err)
	}
}

func replyOutcome(c *engine.Call, err error) {
	if err != nil {
		c.Out.Error(admin.ErrCluster(err))
		return
	}
	c.Out.OK()
}

func replyJSON(c *engine.Call, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		c.Out.Error(admin.ErrCluster(err))
		return
	}
	c.Out.Bulk(b)
}
