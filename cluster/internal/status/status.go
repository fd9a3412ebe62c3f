package status

import (
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/internal/workload"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/cluster/remedy"
)

// Status is how the cluster stands, for people and their tools: what one node
// knows of the metadata, and what all nodes that answer it say of themselves. Its
// JSON is the answer of /api/v1/status and of NODE STATUS.
type Status struct {
	Cluster    string                    `json:"cluster"` // id
	Name       string                    `json:"name"`
	Asked      meta.NodeID               `json:"asked"`   // who gathered this
	State      string                    `json:"state"`   // ok; degraded: all is served, but less would be survived; down: something is not served
	Feature    uint32                    `json:"feature"` // the protocol version that all nodes speak
	Copies     int                       `json:"copies"`  // wanted of each durable partition
	Meta       MetaStatus                `json:"meta"`
	Nodes      []NodeStatus              `json:"nodes"`
	Moves      []Move                    `json:"moves"`
	Problems   []Problem                 `json:"problems"`
	Notes      []string                  `json:"notes"`                       // worth knowing, nothing to be done
	Lost       []meta.Loss               `json:"lost"`                        // partitions recreated, empty
	Count      int                       `json:"partitions"`                  // durable ones; Led, Healthy, Data, Tolerance and Capacity also describe only those
	Led        int                       `json:"led"`                         // partitions with a leader
	Healthy    int                       `json:"healthy"`                     // with a leader and all copies caught up
	Following  int                       `json:"following_traffic,omitempty"` // partitions that have a preferred leader
	Lookups    *Lookups                  `json:"lookups,omitempty"`           // nil until all nodes report them
	Data       *DataStatus               `json:"data,omitempty"`              // nil if no partition has a leader
	Tolerance  *Tolerance                `json:"tolerance,omitempty"`
	Capacity   *Capacity                 `json:"capacity,omitempty"` // nil until all nodes report their memory
	Zones      []ZoneStatus              `json:"zones,omitempty"`    // empty if no node has a zone
	Fenced     bool                      `json:"fenced,omitempty"`   // FEED FENCE has blocked writes
	Costly     []workload.CostlyWorkload `json:"costly_workloads,omitempty"`
	Split      *SplitStatus              `json:"split,omitempty"` // nil if the number of partitions is fixed
	Colocation *ColocationStatus         `json:"colocation,omitempty"`
	Cache      *CacheStatus              `json:"cache,omitempty"` // nil if there are no cache partitions
	Commands   remedy.List               `json:"commands"`        // that the texts above may suggest
	Partitions []PartitionStatus         `json:"-"`               // the durable ones, then those of the cache
}

// Lookups holds the key lookups per second of all nodes together, averaged over the last minute.
type Lookups struct {
	Hits   float32 `json:"hits_per_second"`
	Misses float32 `json:"misses_per_second"`
}

// DataStatus summarizes the partitions that have a leader. It counts one replica of each.
type DataStatus struct {
	Keys    Spread `json:"keys"`
	Bytes   Spread `json:"bytes"`
	Evicted Spread `json:"evicted_keys"`
}

// Spread is the sum of a statistic over partitions, with its lowest and highest value.
type Spread struct {
	Total int64 `json:"total"`
	Min   int64 `json:"min"`
	Max   int64 `json:"max"`
}

// MetaStatus is the meta group's.
type MetaStatus struct {
	Leader meta.NodeID   `json:"leader"` // "" while there is none
	Voters []meta.NodeID `json:"voters"`
	Alive  int           `json:"alive"`  // voters that answer
	Needed int           `json:"needed"` // for a majority
	Wanted int           `json:"wanted"` // votes that a cluster of this size should have
}

// NodeStatus is one member's, all of it as `cached nodes --output json` has it.
type NodeStatus struct {
	ID          meta.NodeID `json:"id"`
	State       string      `json:"state"` // alive, suspected, dead, draining, removed
	Answers     bool        `json:"answers"`
	Ready       bool        `json:"ready"`
	Why         string      `json:"why,omitempty"` // it is not ready
	Host        string      `json:"host"`
	Port        int         `json:"port"`
	TLSPort     int         `json:"tls_port,omitempty"`
	ClusterPort int         `json:"cluster_port"`
	ReplicaPort int         `json:"cluster_replica_port,omitempty"`
	BusPort     int         `json:"bus_port"`
	HTTPPort    int         `json:"http_port"`
	Zone        string      `json:"zone"`
	Release     string      `json:"release"`
	Protocol    uint32      `json:"protocol"`
	Meta        string      `json:"meta"`     // leader, voter, learner
	Leads       int         `json:"leads"`    // partitions
	Replicas    int         `json:"replicas"` // carried, of any role
	Filling     int         `json:"filling"`  // of them not yet caught up
	Wanted      int         `json:"wanted"`   // replicas that the ring wants here
	wire.Vitals
	Uptime    int64   `json:"uptime_seconds"`
	ClockOff  float64 `json:"clock_off_seconds"`
	Durable   bool    `json:"durable"`
	DiskFault string  `json:"disk_fault,omitempty"` // why it cannot write its log
	LogBytes  int64   `json:"log_bytes"`
	LogBound  int64   `json:"log_bound"`
	Elections uint64  `json:"elections"` // won since its start
	MetaTerm  uint64  `json:"meta_term"` // with MetaIndex: the end of its log of the metadata
	MetaIndex uint64  `json:"meta_index"`

	Health HealthStatus `json:"health"`
	Disk   health.Space `json:"disk,omitzero"`

	Clock clock.Condition `json:"clock,omitempty"` // ok, unchecked, off or disputed

	Overload overload.Source `json:"cpu_overload,omitempty"`
}

// PartitionStatus is one partition's.
type PartitionStatus struct {
	ID        int             `json:"partition"`
	Kind      string          `json:"kind"`   // durable or cache
	Slots     [2]int          `json:"slots"`  // the first and the last
	Leader    meta.NodeID     `json:"leader"` // "" while there is none
	Term      uint64          `json:"term"`
	Epoch     uint64          `json:"epoch"`
	Index     uint64          `json:"index"` // of the last applied entry, by its leader
	Bytes     int64           `json:"bytes"` // of data, by its leader
	Keys      int64           `json:"keys"`
	Evicted   int64           `json:"evicted_keys"` // since the leader's process started
	Replicas  []ReplicaStatus `json:"replicas"`
	Copy      *CopyStatus     `json:"copy,omitempty"`       // the most complete one that is left, while there is no leader
	OnlySaved bool            `json:"only_saved,omitempty"` // it waits for Node.RecoverSaved

	// Unread lists the members whose disk may hold an earlier replica of a partition without a leader, but which are
	// unreachable or cannot read it.
	Unread []meta.NodeID `json:"unread_copies,omitempty"`

	// PreferredLeader is set if the traffic determines the leader, instead of the leader balancer.
	PreferredLeader meta.NodeID `json:"preferred_leader,omitempty"`
}

// ReplicaStatus is one copy's. Lag and what follows are known of partitions
// whose leader answers.
type ReplicaStatus struct {
	Node     meta.NodeID `json:"node"`
	Role     string      `json:"role"`
	Leads    bool        `json:"leads,omitempty"`
	Known    bool        `json:"known"` // its leader told
	Lag      uint64      `json:"lag"`   // entries behind the leader
	CaughtUp bool        `json:"caught_up"`
	Dead     bool        `json:"dead,omitempty"`   // proven
	Fenced   bool        `json:"fenced,omitempty"` // the partition may have continued without it
	Filled   int64       `json:"filled,omitempty"`
	Waits    bool        `json:"waits,omitempty"` // to be filled, after others
}

// Move is a copy on its way to a node.
type Move struct {
	Partition int         `json:"partition"`
	To        meta.NodeID `json:"to"`
	From      meta.NodeID `json:"from,omitempty"` // the replica that it stands in for
	Leader    meta.NodeID `json:"leader"`         // sends
	Step      string      `json:"step"`           // waiting, filling, catching up, getting its vote
	Sent      int64       `json:"sent"`           // bytes of the snapshot
	About     int64       `json:"about"`          // bytes that there are to send
	Lag       uint64      `json:"lag"`
}

// Problem is something that is wrong, and what helps.
type Problem struct {
	What   string `json:"what"`
	Remedy string `json:"remedy"`
	Down   bool   `json:"down"` // something is not served
}
