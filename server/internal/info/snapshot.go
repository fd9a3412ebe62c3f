package info

import (
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/expiry"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/cluster/symptom"
	"github.com/cachedserver/cached/internal/handshake"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/process"
	"github.com/cachedserver/cached/server/mirror"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/replicas"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/slots"
	"github.com/cachedserver/cached/server/stats"
	"github.com/cachedserver/cached/server/store"
)

// Snapshot is the state of a node for one reply. Only the fields of the requested sections
// need to be set.
type Snapshot struct {
	Usage

	// ClusterEnabled is false on a standalone node, and for clients from which port-mode hides the cluster.
	ClusterEnabled bool
	// KeyspaceTime is the keyspace's clock in Unix milliseconds, against which TTLs are measured.
	KeyspaceTime int64

	Server      Server
	Clients     Clients
	Memory      Memory
	Persistence Persistence
	Stats       Stats
	Replication Replication
	Cluster     Cluster

	Handshakes handshake.Stats // for the CPU section, like ScriptTime
	ScriptTime time.Duration

	Commands    []stats.Command
	Errors      []stats.ErrorCount
	Percentiles []string // latency-tracking-info-percentiles
	Latencies   []Latency
	Prefixes    []store.PrefixUse
	Databases   []activity.DatabaseStats
	Mirrors     []mirror.Figures
	Partitions  []Partition
	Waits       map[string]admit.Reading // by reason

	Certificates expiry.Set
}

// Usage holds the counters that several sections share. They are read once, so that the sections agree.
type Usage struct {
	Time, Started time.Time
	Keyspace      store.Stats
	Store         store.Memory
	Network       network.Stats
	Process       process.Usage
	Overload      overload.Source
	Symptoms      symptom.Report

	PeakMemory    int64 // highest Store.Used so far
	StartupMemory int64 // Store.Used before the first client connected
}

// Uptime returns the age of the node in whole seconds.
func (u *Usage) Uptime() int64 { return seconds(u.Time.Sub(u.Started)) }

// Server is the input of the Server section.
type Server struct {
	Version, RunID, Zone   string
	Supervised, ConfigFile string
	Port, Hz               int64
	Loops                  int // 0 if each connection has a goroutine
	Listeners              []string
}

// Clients is the input of the Clients section.
type Clients struct {
	Max                         int64
	LargestInput, LargestOutput int // bytes
	Blocked, Tracking           int
	BlockedWithTimeout          int64
	BlockingKeys                int
	BlockingKeysOnNoKey         int // keys whose deletion unblocks a client
}

// Memory is the input of the Memory section. Sizes are in bytes.
type Memory struct {
	Machine, Max, ClientBuffers int64
	Policy                      string
	DatabasePolicy              string // of the rule for the client's database, if there is one

	LuaStates                           int
	Scripts, ScriptBytes                int
	Libraries, Functions, FunctionBytes int
}

// Persistence is the input of the Persistence section.
type Persistence struct {
	persist.Info
	Load Load // the current or last load
	WAL  bool // a cluster node has appendonly set

	CacheDatabases []int // they are in no file

	EncryptionKey string // ID of the current key; empty without encryption
	OlderFiles    int64  // files that do not use the current key yet
}

// Load is the progress of loading a snapshot or an append-only file.
type Load struct {
	Began                  int64 // Unix milliseconds
	Total, Done            int64 // bytes
	Keys, Expired, LeftOut int64
}

// LoadOf returns the current values of p.
func LoadOf(p *persist.Progress) Load {
	return Load{
		Began: p.Began.Load(), Total: p.Total.Load(), Done: p.Done.Load(),
		Keys: p.Keys.Load(), Expired: p.Expired.Load(), LeftOut: p.LeftOut.Load(),
	}
}

// Stats is the input of the Stats section.
type Stats struct {
	Calls, Errors uint64
	CommandUsec   uint64 // spent in all calls
	Rates         Rates

	FullSyncs, PartialSyncs, RefusedPartialSyncs int64
	BackgroundMs                                 int64 // spent on expiry and maintenance
	EvictedClients, EvictedScripts               int64
	CacheResets                                  int
	LostWatches                                  int64
	EvictedQueues                                uint64
	Symptoms                                     string // a symptom.Report
	Channels, Patterns, ShardChannels            int
	TrackedKeys, TrackedItems, TrackedPrefixes   int64
	Denied                                       Denied
}

// Rates are recent averages per second.
type Rates struct {
	Calls, BytesIn, BytesOut float64
	Cycles, BusyNs           float64 // of the event loops
}

// Denied counts refused commands and connections by reason.
type Denied struct {
	Auth, Command, Key, Channel, Certificate, Database int64
	Handshakes, Addresses                              int64
}

// Replication is the input of the Replication section.
type Replication struct {
	Position replicate.Position // of this node's own replication stream
	Master   *Master            // nil unless the node replicates a Redis server
	Role     *ClusterRole       // nil on a standalone node
	Replicas []replicas.Status

	MinReplicas, GoodReplicas int64

	BacklogActive                         bool
	BacklogSize, BacklogFirst, BacklogLen int64
}

// Master is the link to the Redis server that the node replicates.
type Master struct {
	replicate.Figures
	Host     string
	Port     int
	Position replicate.Position // its ID is empty before the first sync
	Load     Load
	Priority int64
	ReadOnly bool

	FailedCommands int64
	LastFailure    string // empty if no command has failed
}

// ClusterRole is a cluster node's role in terms of Redis replication. Offsets count log entries.
type ClusterRole struct {
	Leader   *slots.Node // nil if the node reports itself as a master
	Replicas []*slots.Node
	Applied  uint64
	Behind   map[cluster.NodeID]cluster.Behind
}

// Cluster is the input of the Cluster section.
type Cluster struct {
	Facts           []slots.Fact
	Partitions, Led int
	Node            *cluster.Figures // nil until the node has started; the fields below depend on it

	Forwarded, Received int64 // commands

	ReadLeases, LeaseReads int64
	BlockingTransactions   int64
	Divergences            uint64
	Hits, Misses           uint64 // of all nodes
	Unserved               time.Duration
}

// Latency is the latency distribution of a command.
type Latency struct {
	Command   string
	Histogram *stats.Histogram
}

// Partition describes this node's replica of a partition.
type Partition struct {
	Number, Keys   int
	Leader         bool
	Bytes, Evicted int64
}
