package server

import (
	"context"
	"time"

	"github.com/cachedserver/cached/server/internal/changefeed"
	"github.com/cachedserver/cached/server/internal/clusteradmin"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/internal/session"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/shard"
)

// mode is the part of starting, configuring and closing a node in which a standalone node differs from a cluster node.
// New chooses standaloneMode or clusterMode, and each holds the state that only it needs.
type mode interface {
	// openLog sets the node's log, notifier and heap account.
	openLog()
	// openSharedConfig constructs the shared configuration, which needs the log, the disk and the scripts.
	openSharedConfig()
	// join starts the node's part in its cluster.
	join() error

	// followConfig subscribes to the settings whose effect depends on the mode.
	followConfig()
	adoptMaxMemory()

	// loopClock returns the clock that an event loop reads once per iteration. It is called after openLog.
	loopClock() func(time.Time) int64
	// tick is called by the cron goroutine once per second.
	tick()
	// appliedTime returns the time of the last entry that this node has applied in a partition, in ms.
	appliedTime(partition int) int64
	// collectInfo adds the cluster's values to the requested sections.
	collectInfo(*info.Snapshot, infoRequest)

	// drain hands the partitions that this node leads to other nodes.
	drain(context.Context)
	// abandonRequests ends the calls that wait for other nodes, so that the workers can finish.
	abandonRequests()
	// closeLog is called when the workers have finished.
	closeLog() error
}

// clusterDeps are the values that the components' options have only in a cluster. On a standalone node all are zero.
// Each field has the type of the option that receives it, so that a missing component is a nil interface.
type clusterDeps struct {
	// chooseMode sets these.
	member     *membership.Membership
	partitions int
	spread     func(encoded []byte) // sends a published message to the other nodes

	// openLog sets these.
	shards    *shard.Log
	flush     func() (submitted uint64)
	snapshots persist.Cluster
	seed      interface{ AdoptSeed() error }
	traffic   interface{ Forwarded() (sent, taken int64) }
	admin     clusteradmin.Partitions

	// openSharedConfig sets these.
	metadata changefeed.Metadata
	sessions *session.Cluster
}

// chooseMode sets the mode that the configuration asks for.
func (srv *Server) chooseMode() {
	if !clustersetup.Enabled(srv.config) {
		srv.mode = &standaloneMode{srv: srv}
		return
	}
	m := &clusterMode{srv: srv}
	srv.mode, srv.cluster = m, clusterDeps{
		member: &srv.member, partitions: srv.clusterSetup().Partitions(),
		spread: func(encoded []byte) { m.relay.Spread(encoded) }, // the relay is made after the hub
	}
}

// clustered reports whether the node is configured for a cluster, even if it has not joined yet.
func (srv *Server) clustered() bool { return srv.cluster.member != nil }
