// Package recorder records what a node does over time, for the console and for NODE ACTIVITY and NODE HISTORY.
//
// Once per second, Record reads the node's counters, appends their rates to two time series, and
// turns notable changes into events. Activity and History return the results in the types of
// package activity.
package recorder

import (
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/outage"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
)

// Node reports the state of the node and its clients.
type Node interface {
	Usage() *info.Usage
	// TakesClients returns the reason why the node is not ready, or nil.
	TakesClients() error
	BlockedClients() int
	// LargestClients returns the n clients that use the most memory.
	LargestClients(n int) []activity.Client
}

// Options are the dependencies of a Recorder.
type Options struct {
	Node     Node
	Config   *config.Config
	Keyspace *store.Keyspace
	Table    *command.Table
	Stats    *stats.Stats
	HotKeys  *stats.HotKeys

	// OnLookups, if set, is called after each second in which the node served lookups.
	OnLookups func()

	Member  *membership.Membership
	Outages *outage.Tracker
	Shards  interface{ Forwarded() (sent, taken int64) } // nil on a standalone node

	Version string
	Started time.Time
	Now     func() time.Time // the keyspace's clock
}

// Recorder holds the history of a node. All methods except Record are safe for concurrent use.
type Recorder struct {
	o Options

	// These fields synchronize themselves.
	seconds, hour *activity.Series
	events        activity.Events
	commands      commandWindow
	prefixes      prefixSample
	lookups       clusterLookups

	// Only Record uses these fields.
	second, ten counters                  // at the last point of each series
	topology    *cluster.Topology         // at the last call
	partitions  []store.PartitionCounters // at the last call that found new removals
	ready       bool
	overload    overload.Source
	unserved    int // partitions without a leader at the last call
	evicting    episode
	full        episode // of writes refused for lack of memory
	refusing    episode // of connections refused by maxclients
}

// New returns a Recorder with an empty history.
func New(o Options) *Recorder {
	return &Recorder{o: o, seconds: activity.NewSeries(1, secondsKept), hour: activity.NewSeries(hourStep, hourPoints)}
}
