// Package clusteradmin implements the commands that describe and manage a cluster.
//
// CLUSTER, READONLY, READWRITE and ASKING present the cluster to Redis Cluster clients. NODE serves the
// cached command-line tool. The package keeps no cluster state: it reads the topology from the cluster
// node and proposes changes to the metadata group.
package clusteradmin

import (
	"context"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/shard/verify"
	"github.com/cachedserver/cached/server/slots"
	"github.com/cachedserver/cached/server/stats"
)

// Options are the dependencies of a Cluster.
type Options struct {
	Config     *config.Config
	Stats      *stats.Stats
	Member     *membership.Membership
	Partitions Partitions // not used on a standalone node
	Reports    Reports
	Shared     SharedConfig
}

// Partitions is the replicated log of the node's partitions.
type Partitions interface {
	// Up reports whether the log has started. The cluster node is attached by then.
	Up() bool
	// Leader returns the leader of a partition, or "" if none is known.
	Leader(partition int) cluster.NodeID
	// VerifyAll compares the replicas of every partition.
	VerifyAll(context.Context) []verify.Verification
}

// Reports provides the views of the node that combine the state of several components.
type Reports interface {
	// Status returns the cluster's status, or an error on a standalone node.
	Status(context.Context) (*cluster.Status, error)
	// Activity returns the node's current activity, limited to the commands that may permits.
	Activity(may func(command string) bool) *activity.Now
	// Keys returns key statistics, limited to the commands that may permits.
	Keys(q activity.KeysQuery, may func(command string) bool) *activity.Keys
	// Classify counts the keys of each partition that the node leads. It returns nil if the node cannot scan now.
	Classify(prefixes [][]byte) map[int][]activity.KeyClass
	// Explain describes a key, if may permits that.
	Explain(db int, key []byte, may func(command string) bool) (*activity.Explanation, error)
	// Events returns the cluster's timeline, newest first.
	Events() []activity.Event
	// History returns the node's recent metrics.
	History() *activity.History
	// Advice returns the predicted hit ratios of the whole cache.
	Advice() *advice.Report
}

// SharedConfig is the configuration that all nodes have in common.
type SharedConfig interface {
	// Joining reports whether the node has yet to apply the cluster's users and settings.
	Joining() bool
	// Settings returns the settings that the cluster stores. The caller must not modify the map.
	Settings() map[string]string
	// Preview validates the arguments of CONFIG SET. Its error is a reply.
	Preview(pairs []string, local bool) (config.Preview, error)
	// Save writes the named settings to the configuration file. Its error is a reply.
	Save(names []string) error
	// Stage saves values that take effect at the next start. Its error is a reply.
	Stage(pairs []string) error
	// Restart compares the node's files with the settings and users in effect.
	Restart() config.Restart
}

// Conn is the calling connection.
type Conn interface {
	// SeesCluster reports whether the client may use the Redis Cluster commands.
	SeesCluster() bool
	// Slots returns the cluster as this client sees it.
	Slots() *slots.View
	// OnClusterPort reports whether the client connected to the cluster port or the replica port.
	OnClusterPort() bool
	// OnReplicaPort reports whether the client connected to the replica port.
	OnReplicaPort() bool
	// Master returns the member whose slots the client's port serves. The node must have started.
	Master() cluster.NodeID
	// OnThisHost reports whether the client runs on the same host as the node.
	OnThisHost() bool
	// Local reports whether the client counts as local for enable-protected-configs.
	Local() bool
	// MayRun reports whether the client's user may run a command. See acl.Words for its form.
	MayRun(command string) bool
	// SetReadAge sets how stale the connection's reads may be, starting with the given call.
	SetReadAge(*engine.Call, command.Age)
	// NoteChange adds an event to the timeline, with the client's user and address. Only detail may contain user data.
	NoteChange(kind, text, detail string)
}

// Cluster gives the command handlers access to the node's cluster.
type Cluster struct {
	config     *config.Config
	stats      *stats.Stats
	member     *membership.Membership
	partitions Partitions
	reports    Reports
	shared     SharedConfig
}

// New returns a Cluster. The node need not have joined yet.
func New(o Options) *Cluster {
	return &Cluster{config: o.Config, stats: o.Stats, member: o.Member, partitions: o.Partitions, reports: o.Reports, shared: o.Shared}
}

// Handler runs one command for one connection.
type Handler struct {
	*Cluster
	Conn Conn
}
