package session

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admit"
	"github.com/cachedserver/cached/server/internal/info"
	"github.com/cachedserver/cached/server/slots"
)

// mode is the behaviour in which the sessions of a standalone node differ from those of a cluster node, apart from
// engine.Log and push.Notifier. Connect chooses standaloneMode or clusterMode.
type mode interface {
	modeChecks
	modeMemory
	modeBatches
}

// modeChecks decides what a session may run and see.
type modeChecks interface {
	// checkReplicas refuses writes while too few Redis replicas are connected, or the cluster is fenced.
	checkReplicas(onlyCache bool) error
	// checkDiskSpace refuses a write to a durable database whose disks are full. Deletions pass while some space is left.
	checkDiskSpace(db int, cmd *command.Command, args [][]byte, flags command.Flags) error
	// checkQueueable refuses a command that MULTI must not queue.
	checkQueueable(cmd *command.Command) error
	// checkClusterPort redirects or refuses a command on the cluster port or the replica port.
	checkClusterPort(s *session, cmd *command.Command, args [][]byte, flags command.Flags) error
	// waitsForOrder reports whether a data command must wait for the calls that l has collected.
	waitsForOrder(s *session, l *execContext, cmd *command.Command, args [][]byte) bool
	// sharded reports whether the session sees a keyspace that is divided among several nodes.
	sharded(s *session) bool
	// slotView returns the cluster as Redis Cluster clients see it.
	slotView(slots.Viewer) *slots.View
	// unlockedInfo returns the sections of INFO that can be collected without taking a stripe.
	unlockedInfo() info.Sections
	// spans reports whether a command runs as a transaction because its keys are in several partitions.
	spans(s *session, cmd *command.Command, args [][]byte) bool
}

// modeMemory decides who makes room for a write.
type modeMemory interface {
	// peerCongestion returns the barrier at which publishers wait for the subscribers of another node, or nil.
	peerCongestion() *admit.Barrier
	// fullFor reports whether memory is full for a command that no partition leader admits.
	fullFor(s *session, cmd *command.Command) bool
	// fullForScripts reports whether a script must run as if memory were full.
	fullForScripts() bool
	// forecast estimates the results of the queued writes. Its Bytes are 0 unless the session must evict for them.
	// It uses c as scratch space.
	forecast(s *session, c *engine.Call) command.Forecast
}

// modeBatches runs transactions, scripts and blocking commands.
type modeBatches interface {
	// collect adds a command to the batch that the session submits next. It returns false if the command must
	// run by itself.
	collect(s *session, l *execContext, cmd *command.Command, args [][]byte) bool
	// flush sends the calls that a connection has submitted to other nodes.
	flush()
	// hasOneLeader reports whether one node runs all commands on the keys.
	hasOneLeader(db int, keys [][]byte) bool
	// coordinate does the part of a data command that involves several partitions or the metadata group.
	// It runs on a worker. If it returns false, the caller submits the command to the log.
	coordinate(s *session, c *engine.Call) (handled bool)
}
