// Package recorder records what a node does over time, for the console and for NODE ACTIVITY and NODE HISTORY.
//
// Once per second, Record reads the node's counters, appends their rates to two time series, and
// turns notable changes into events. Activity and History return the results in the types of
// package activity. Nodes send each other their events, so that each has the timeline of the whole cluster.
package recorder

import (
	"log/slog"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/outage"
	"github.com/cachedserver/cached/server/mirror"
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
	// OnStep, if set, is called at the first Record, and then every ten seconds.
	OnStep func()

	Member  *membership.Membership
	Outages *outage.Tracker
	Shards  interface{ Forwarded() (sent, taken int64) } // nil on a standalone node

	Databases func() []store.DBStats  // of the whole cluster; it may wait for other nodes
	Mirrors   func() []mirror.Figures // of this node's senders

	Logger *slog.Logger
	// EventFile, if set, returns the file that keeps the events across restarts, or "" for none.
	EventFile func() string
	Keys      *atrest.Ring // encrypts that file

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
	peers         eventPeers
	file          *eventFile
	commands      commandWindow
	prefixes      prefixSample
	lookups       clusterLookups
	shrinkage     shrinkage

	// Only Record uses these fields.
	second, ten     counters                                     // at the last point of each series
	topology        *cluster.Topology                            // at the last call
	partitions      [len(layout.Kinds)][]store.PartitionCounters // at the last call that found new removals
	ready, wasReady bool
	cacheResets     int // at the last call
	overload        overload.Source
	unserved        int // partitions without a leader at the last call
	evicting        episode
	evictsForDisk   bool
	refused         [len(refusals)]uint64   // errors at the last call
	rejected        uint64                  // connections refused by maxclients at the last call
	lastOutage      time.Time               // when an outage last ended
	resumed         time.Time               // when the process last continued after being frozen
	unreachable     map[cluster.NodeID]bool // the nodes that were reported as such
	failovers       failovers
	losses          losses
	mirrors         mirrorStalls
}

// New returns a Recorder with empty time series and the events from its file.
func New(o Options) *Recorder {
	r := &Recorder{o: o, seconds: activity.NewSeries(1, secondsKept), hour: activity.NewSeries(hourStep, hourPoints)}
	r.unreachable = map[cluster.NodeID]bool{}
	r.file = &eventFile{path: o.EventFile, keys: o.Keys, logger: o.Logger}
	r.file.load(&r.events)
	return r
}

// Close saves the events. Record must not be called concurrently or afterwards.
func (r *Recorder) Close() {
	r.shrinkage.stop()
	r.file.close(&r.events)
}
