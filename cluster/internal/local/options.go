package local

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/bits"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/internal/layout"
)

// Options is what a node is told at its start, a field for each setting. Zero fields take the defaults
// that defaults() names.
type Options struct {
	Machine Machine
	Logger  *slog.Logger

	Dir     string      // identity and meta group live here; "" keeps them in memory (tests)
	NodeID  meta.NodeID // "" mints one and keeps it in Dir
	Name    string      // of the cluster; the same on all nodes
	Zone    string
	Release string // of the program, for people

	Protocol uint32 // version spoken, this program's; tests have a node be older or newer

	Bind      []string // addresses the bus listens on; its port is BusPort
	Advertise string   // host that others reach this node at; "" picks an address of the machine
	BusPort   int      // 0 takes a free one
	TLS       *tls.Config
	Secrets   secret.Ring   // that nodes prove to each other, the first the one that is to last; nil: none, and with TLS not used
	Passwords bus.Passwords // has the cluster make its own secret; who knows one of these is given it. nil: it has none. Not used with TLS or Secrets

	// What is told to clients of the cluster.
	Port, ClusterPort, ReplicaPort, HTTPPort int
	TLSPort                                  int // 0 if there is none; equal to Port if the node accepts only TLS

	Join            []string // host[:busport], SRV name, or file:PATH; empty: begin a cluster, or come back to Dir's
	JoinPort        int      // tried in addition to DefaultBusPort for hosts in Join that have no port; 0 for none
	BootstrapExpect int      // N nodes with the same Join list form one cluster with no first node
	HasData         bool     // a cluster that this node bootstraps waits for Node.Import

	Partitions int // 16; a power of two, 16 to 4096; fixed at birth
	Replicas   int // 3; copies of each partition

	// StartUnsplit makes a cluster that this node creates start with one partition. Partitions must be layout.SplitCount.
	StartUnsplit bool
	// Colocate holds the colocation rules of a cluster that this node creates. The Machine must be a Colocator.
	Colocate *layout.Rules
	// CacheDatabases lists, in ascending order, the databases that a cluster that this node creates keeps in cache partitions.
	CacheDatabases []int
	// Splitter changes the Machine's layout. Every member of such a cluster needs one.
	Splitter Splitter
	// SplitDelay is how long a cluster with data must have more nodes than replicas before it splits. The default is
	// 10 minutes. With a negative value, this node never starts a split by itself.
	SplitDelay time.Duration
	// AutoSplit reports whether this node allows automatic splits. One node can prevent them. If it is nil, they are allowed.
	AutoSplit func() bool

	Durable bool         // groups keep log and snapshots in Dir
	LogFS   wal.FS       // holds them; nil: the operating system's. Tests have one that fails
	Sync    string       // when the log is synced, as appendfsync has it; everysec
	Keys    *atrest.Ring // that the files in Dir are encrypted with; nil: they are in the clear
	BootID  string       // names a start of the machine; "": the system's

	// ExtendWAL names a file of zeros whose space the WAL takes over at the start, because the disk has no other.
	ExtendWAL string

	Heartbeat    time.Duration // 500 ms: a follower that hears nothing for so long asks for votes
	DeadAfter    time.Duration // 5 min: a node silent for so long is replaced
	ResetOnLoss  bool          // a partition without a majority restarts empty after DeadAfter
	DrainTimeout time.Duration // 30 s: how long Drain waits without progress, if its context has no deadline
	KeepQuorum   bool          // DrainTimeout does not expire while a quorum depends on this node
	OptionalSave bool          // the user has not asked for saves, so no partition waits for a decision about this node's
	Strict       bool          // reads never trust clocks: LeaseHolds is always false
	FillRate     int64         // bytes a second to fill copies on other nodes with, all together; 0: no limit
	LogBytes     int64         // 64 MiB: bound of the log in memory, all partitions of this node together

	// Vitals are figures of this process for Status; Size is what a partition
	// holds here. nil: none are told.
	Vitals func() wire.Vitals
	Size   func(p int) (bytes, keys int64)

	// UsableMemory returns the bytes of data that this node can hold, which weight the placement. It may be nil.
	UsableMemory func() int64

	// Evictions returns the number of keys evicted from this node's replica of a partition. It may be nil.
	Evictions func(p int) int64

	// Traffic lets leaders follow the traffic. It may be nil.
	Traffic TrafficSource
	// TrafficWindow is how long traffic must favor a node before leaders move there. The default is 10 s.
	TrafficWindow time.Duration
	// CPU returns the CPU time that the process has used, and the number of cores that it may use. It may be nil.
	CPU func() (used time.Duration, cores float64)
	// CPUWatcher lets Status and the log report CPU overload. It may be nil.
	CPUWatcher CPUWatcher

	// Clock is the node's time, which the node keeps in step with the cluster. The default is a new one.
	Clock *clock.Clock
	// TimeAhead returns how far the time of this node's replica of a partition is in the future, or 0. It may be nil.
	TimeAhead func(p int) time.Duration

	// OpenBus opens the node's bus; nil: bus.Open. Simulations bring their own network.
	OpenBus func(bus.Options) (*bus.Bus, error)
}

func (o *Options) defaults() {
	set(&o.Logger, slog.Default())
	set(&o.Name, "cached")
	set(&o.Partitions, 16)
	set(&o.Replicas, 3)
	set(&o.Heartbeat, 500*time.Millisecond)
	set(&o.DeadAfter, 5*time.Minute)
	set(&o.DrainTimeout, 30*time.Second)
	set(&o.TrafficWindow, 10*time.Second)
	set(&o.SplitDelay, 10*time.Minute)
	set(&o.LogBytes, 64<<20)
	set(&o.Sync, "everysec")
	set(&o.Protocol, ProtocolVersion)
	if o.Clock == nil {
		o.Clock = clock.New(nil)
	}
	if o.OpenBus == nil {
		o.OpenBus = bus.Open
	}
	if len(o.Bind) == 0 {
		o.Bind = []string{"127.0.0.1"}
	}
}

func set[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// validate reports all faults at once.
func (o *Options) validate() error {
	var faults []error
	fault := func(bad bool, format string, args ...any) {
		if bad {
			faults = append(faults, fmt.Errorf(format, args...))
		}
	}
	fault(o.Machine == nil, "no state machine")
	fault(o.Partitions > 4096 || bits.OnesCount(uint(o.Partitions)) != 1,
		"the \"partitions\" setting is %d, but must be a power of two up to 4096", o.Partitions) // the setting wants 1, or 16 and more: few are for simulations
	fault(o.StartUnsplit && (o.Splitter == nil || o.Partitions != layout.SplitCount), "the state machine cannot be split")
	fault(o.Replicas < 1 || o.Replicas > 7, "the \"replicas\" setting is %d, but must be between 1 and 7", o.Replicas)
	fault(o.Heartbeat < 10*time.Millisecond, "heartbeat timeout %s is below 10ms", o.Heartbeat)
	fault(o.BootstrapExpect > 0 && len(o.Join) == 0, "bootstrap-expect requires a join list")
	_, known := syncs[o.Sync]
	fault(!known, "the fsync policy is %q, but must be always, everysec or no", o.Sync)
	fault(o.BootstrapExpect < 0, "bootstrap-expect %d is out of range: it must not be negative", o.BootstrapExpect)
	return errors.Join(faults...)
}

// syncs are the modes of appendfsync.
var syncs = map[string]wal.Sync{"always": wal.Always, "everysec": wal.EverySecond, "no": wal.Never}

// SyncMode returns the WAL's mode for a value of appendfsync.
func SyncMode(name string) wal.Sync { return syncs[name] }

// WithDefaults returns the options with their zero fields set to the defaults.
func WithDefaults(o Options) Options {
	o.defaults()
	return o
}

// ProtocolVersion is what this program's nodes say to each other: of the meta
// group's commands, of entries and snapshots of partitions, of calls. It grows
// with anything that older nodes would not understand, which then stays off until
// Feature has come up to it.
const ProtocolVersion = meta.FeatureRelease13
