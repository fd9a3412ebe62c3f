package cluster

import (
	"github.com/cachedserver/cached/cluster/internal/control"
	"github.com/cachedserver/cached/cluster/internal/join"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/peers"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/internal/status"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/internal/workload"
	"github.com/cachedserver/cached/cluster/meta"
)

// The components define most of the exported names. Each has its full documentation there.

// NodeID names a node for as long as its dir lives. It is never an address.
type NodeID = meta.NodeID

// Slots is the number of hash slots that clients see.
const Slots = 16384

// DefaultBusPort is where a host of the join list is asked that names no port.
const DefaultBusPort = peers.DefaultBusPort

// What a node is given by its owner.
type (
	Options       = local.Options       // has a field for each setting
	Machine       = local.Machine       // is what the groups of the partitions replicate
	Snapshot      = local.Snapshot      // is the state of a partition at one index
	Splitter      = local.Splitter      // changes the number of partitions
	TrafficSource = local.TrafficSource // measures the traffic that leaders follow
	CPUWatcher    = local.CPUWatcher    // reports a shortage of CPU
	Vitals        = wire.Vitals         // are statistics of the process
	DataMemory    = wire.DataMemory     // is the protected, cached and free memory
)

// What a Machine may implement in addition, and the values that it returns.
type (
	LogObserver = replicas.LogObserver // sees entries before they are committed
	ReadLease   = replicas.ReadLease   // lets a follower serve linearizable reads
	FloorState  = replicas.FloorState  // describes the data that a node does not evict
	Relief      = replicas.Relief      // is what an overfull node asks for
	Colocator   = replicas.Colocator   // keeps keys in the last partition
	Switcher    = replicas.Switcher    // can move databases between the kinds
	Releaser    = replicas.Releaser    // also withdraws colocation rules
	KeySize     = replicas.KeySize     // is the size of a set of keys
	DemandMeter = control.DemandMeter  // predicts where a move needs memory
	GroupDemand = control.GroupDemand  // describes the keys that share a quota
)

// What went wrong with a proposal or a call, for errors.Is.
var (
	ErrNotLeader = wire.ErrNotLeader // surely not logged: this node does not lead
	ErrUnknown   = wire.ErrUnknown   // may or may not have taken effect
	ErrUnsent    = wire.ErrUnsent    // surely never left this node
	ErrBusy      = wire.ErrBusy      // surely not logged: retry soon
	ErrClosed    = wire.ErrClosed    // this node is closing, and nothing was done
)

// What a node knows of its cluster without asking.
type (
	Topology  = peers.Topology  // is an immutable view of the members and partitions
	Partition = peers.Partition // has a partition's leader and replicas
	Replica   = peers.Replica   // is one copy of a partition
	NodeInfo  = peers.NodeInfo  // is one member
	Behind    = replicas.Behind // is the lag of another node
)

// A change of the colocation rules.
type (
	ColocationChange   = control.ColocationChange   // is the request
	ColocationPlan     = control.ColocationPlan     // has the keys that it moves
	ColocationProposal = control.ColocationProposal // adds the effect on the cluster
	SkippedPrefix      = control.SkippedPrefix      // is a prefix that is not proposed
)

// Why a change of the colocation rules was refused.
var (
	ErrMoveTooLarge  = control.ErrMoveTooLarge  // it exceeds a limit, a quota or the memory
	ErrChangeRefused = control.ErrChangeRefused // a retry would fail too
)

// Transactions whose partitions cannot share a leader.
type (
	Workload       = workload.Workload       // identifies their origin
	CostlyWorkload = workload.CostlyWorkload // has their cost
)

// The result of Node.Status, and its parts.
type (
	Status           = status.Status
	MetaStatus       = status.MetaStatus
	NodeStatus       = status.NodeStatus
	HealthStatus     = status.HealthStatus
	PartitionStatus  = status.PartitionStatus
	ReplicaStatus    = status.ReplicaStatus
	CopyStatus       = status.CopyStatus
	Move             = status.Move
	Problem          = status.Problem
	Lookups          = status.Lookups
	DataStatus       = status.DataStatus
	Spread           = status.Spread
	Tolerance        = status.Tolerance
	Capacity         = status.Capacity
	ZoneStatus       = status.ZoneStatus
	SplitStatus      = status.SplitStatus
	CacheStatus      = status.CacheStatus
	CacheRisk        = status.CacheRisk
	ColocationStatus = status.ColocationStatus
)

// The persistence modes of a node.
const (
	PersistenceLog  = status.PersistenceLog
	PersistenceSave = status.PersistenceSave
	PersistenceNone = status.PersistenceNone
)

// StartingStatus returns the status of a server whose cluster node has not started yet.
func StartingStatus(name string) *Status { return status.StartingStatus(name) }

// ImportState is the progress of a node's own import.
type ImportState = join.ImportState

// The states of an import. A node that did not bootstrap its cluster with data has neither.
const (
	ImportPending = join.ImportPending
	ImportDone    = join.ImportDone
)

// PartitionsOf tells how many partitions the cluster has that a node with these options
// belongs to or will join. False: nobody could tell, and what the options say holds if
// they begin a cluster.
func PartitionsOf(o Options) (n int, known bool) { return join.PartitionsOf(o) }
