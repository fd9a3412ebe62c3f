package server

import (
	"context"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/reserve"
)

// mode is the behaviour in which a standalone node differs from a cluster node, apart from engine.Log
// and push.Notifier. New chooses standaloneMode or clusterMode, and each holds the state that only it needs.
type mode interface {
	modeLifecycle
	modeComponents
	modeChecks
	modeMemory
	modeBatches
	modeInfo
}

// modeLifecycle takes part in starting, configuring and closing the node.
type modeLifecycle interface {
	// openLog sets the node's log and notifier.
	openLog()
	// openSharedConfig constructs the shared configuration, which needs the log, the disk and the scripts.
	openSharedConfig()
	// join starts the node's part in its cluster.
	join() error
	// followConfig subscribes to the settings whose effect depends on the mode.
	followConfig()
	// heldReplyBytes returns the size of the replies that are kept for retries.
	heldReplyBytes() int64
	adoptMaxMemory()
	// tick is called by the cron goroutine once per second.
	tick()
	// flush sends the calls that a connection has submitted to other nodes.
	flush()
	// drain hands the partitions that this node leads to other nodes.
	drain(context.Context)
	// abandonRequests ends the calls that wait for other nodes, so that the workers can finish.
	abandonRequests()
	// closeLog is called when the workers have finished.
	closeLog() error
}

// modeChecks decides what a session may run and see.
type modeChecks interface {
	// checkReplicas refuses writes while too few Redis replicas are connected, or the cluster is fenced.
	checkReplicas() error
	// checkQueueable refuses a command that MULTI must not queue.
	checkQueueable(cmd *command.Command) error
	// checkClusterPort redirects or refuses a command on the cluster port or the replica port.
	checkClusterPort(s *session, cmd *command.Command, args [][]byte, flags command.Flags) error
	// waitsForOrder reports whether a data command must wait for the calls that l has collected.
	waitsForOrder(s *session, l *execContext, cmd *command.Command, args [][]byte) bool
	// sharded reports whether the session sees a keyspace that is divided among several nodes.
	sharded(s *session) bool
	// hasCluster reports whether there is a cluster to show to clients, or to hide with port-mode.
	hasCluster() bool
	// appliedTime returns the time of the last entry that this node has applied in a partition, in ms.
	appliedTime(partition int) int64
	// spans reports whether a command runs as a transaction because its keys are in several partitions.
	spans(s *session, cmd *command.Command, args [][]byte) bool
}

// modeMemory decides who makes room for a write.
type modeMemory interface {
	// peerCongestion returns the barrier at which publishers wait for the subscribers of another node, or nil.
	peerCongestion() *admit.Barrier
	// newHeapAccount is called after openLog.
	newHeapAccount() *goheap.Account
	// guardedNode is called after openLog.
	guardedNode() guardedNode
	// fullFor reports whether memory is full for a command that no partition leader admits.
	fullFor(s *session, cmd *command.Command) bool
	// fullForScripts reports whether a script must run as if memory were full.
	fullForScripts() bool
	// forecast estimates the results of the queued writes. Its Bytes are 0 unless the session must evict for them.
	// It uses c as scratch space.
	forecast(s *session, c *engine.Call) command.Forecast
	// writeRoute returns the temporary copies of a long write whose arguments begin with head.
	writeRoute(head [][]byte) reserve.Route
	// batchRoute returns the temporary copies of a script's or queued command's arguments.
	batchRoute(q request.Call) reserve.Route
	// checkWriteSize refuses a write that is too large for the log.
	checkWriteSize(bytes int64) error
	// largestWrite returns the size of the largest write for which this node can make room.
	largestWrite(free, evictable int64) int64
}

// modeBatches runs transactions, scripts and blocking commands.
type modeBatches interface {
	// collect adds a command to the batch that the session submits next. It returns false if the command must
	// run by itself.
	collect(s *session, l *execContext, cmd *command.Command, args [][]byte) bool
	// hasOneLeader reports whether one node runs all commands on the keys.
	hasOneLeader(keys [][]byte) bool
	// stores reports whether this node has a replica of the key's partition.
	stores(key []byte) bool
	// coordinate does the part of a data command that involves several partitions or the metadata group.
	// It runs on a worker. If it returns false, the caller submits the command to the log.
	coordinate(s *session, c *engine.Call) (handled bool)
	// multiKeyParts returns the runners of commands with keys in several partitions, or nil.
	multiKeyParts() *multikey.Pool
}

// chooseMode returns the mode that the configuration asks for.
func (srv *Server) chooseMode() mode {
	if clustersetup.Enabled(srv.config) {
		return &clusterMode{srv: srv}
	}
	return &standaloneMode{srv: srv}
}
