package server

import (
	"log/slog"
	"net"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus"
)

// Options are what a node is made with beside its configuration. All but Logger and
// ReleaseBinaryPages are for tests, which run many nodes side by side.
type Options struct {
	Logger *slog.Logger // nil: slog.Default()

	// ReleaseBinaryPages, if set, is called when the resident pages of the binary put the
	// limit on RSS at risk, around an import, and after a bulk load. It must not block.
	ReleaseBinaryPages func()

	// AnyPort has Listen take free ports instead of the configuration's.
	AnyPort bool

	// ClusterDir is where a node with AnyPort keeps who it is in its cluster; "": nowhere.
	ClusterDir string

	// Protocol is the version of the cluster's protocol that a node with AnyPort speaks, as
	// if of an older release; 0: this program's.
	Protocol uint32

	// Heartbeat is how long the followers of a node with AnyPort wait for their leader before
	// they vote for another; 0: as always.
	Heartbeat time.Duration

	// WallClock reads the machine's time of day. Tests replace it to step the clock or let it
	// drift. The default is time.Now.
	WallClock func() time.Time

	// OpenBus opens the bus of a node in a cluster, on a network that tests can break; nil:
	// bus.Open.
	OpenBus func(bus.Options) (*bus.Bus, error)

	// Listen replaces the TCP listeners for clients, so that a test can run the node in virtual time.
	Listen func() net.Listener

	// IgnoreHeap keeps the Go heap from counting against maxmemory. It is for tests whose nodes share a process and
	// need a predictable amount of memory for data.
	IgnoreHeap bool

	// AdjustCluster changes the cluster node's options, so that a test can simulate its disk.
	AdjustCluster func(*cluster.Options)
}
