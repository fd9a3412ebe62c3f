package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/clustersetup"
	"github.com/cachedserver/cached/server/internal/debugcmd"
	"github.com/cachedserver/cached/server/internal/goheap"
	"github.com/cachedserver/cached/server/internal/hotkeys"
	"github.com/cachedserver/cached/server/internal/listen"
	"github.com/cachedserver/cached/server/internal/recorder"
	"github.com/cachedserver/cached/server/internal/replication"
	"github.com/cachedserver/cached/server/internal/scripting"
	"github.com/cachedserver/cached/server/internal/sentinel"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/store"
)

// mode is the behaviour in which a standalone node differs from a cluster node, apart from engine.Log
// and keyEventNotifier. New chooses standaloneMode or clusterMode.
type mode interface {
	modeLifecycle
	modeChecks
	modeMemory
	modeBatches
	modeInfo
}

// modeLifecycle takes part in starting, configuring and closing the node.
type modeLifecycle interface {
	configureStore(*store.Options)
	configureHub(*pubsub.Options)
	configureDisk(*persist.Options)
	configureNetwork(*network.Options)
	configurePorts(*listen.Options)
	configureSentinel(*sentinel.Options)
	configureScripting(*scripting.Options)
	configureReplication(*replication.Options)
	configureRecorder(*recorder.Options)
	configureDebug(*debugcmd.Handler)
	newHotKeys() *hotkeys.Tracker

	// openLog sets the node's log and notifier.
	openLog()
	// openSharedConfig constructs the shared configuration, which needs the log, the disk and the scripts.
	openSharedConfig()
	// join starts the node's part in its cluster.
	join() error
	// followConfig subscribes to the settings whose effect depends on the mode.
	followConfig()
	adoptMaxMemory() error
	// flush sends the calls that a connection has submitted to other nodes.
	flush()
	// abandonRequests ends the calls that wait for other nodes, so that the workers can finish.
	abandonRequests()
	// closeLog is called when the workers have finished.
	closeLog() error
}

// modeChecks are the pre-command checks that depend on the mode.
type modeChecks interface {
	// checkReplicas refuses writes while too few Redis replicas are connected, or the cluster is fenced.
	checkReplicas() error
	// checkQueueable refuses a command that MULTI must not queue.
	checkQueueable(cmd *command.Command) error
	// sharded reports whether the session sees a keyspace that is divided among several nodes.
	sharded(s *session) bool
	// hasCluster reports whether there is a cluster to show to clients, or to hide with port-mode.
	hasCluster() bool
	// spans reports whether a command runs as a transaction because its keys are in several partitions.
	spans(s *session, cmd *command.Command, args [][]byte) bool
}

// modeMemory decides who makes room for a write.
type modeMemory interface {
	// newHeapAccount is called after openLog.
	newHeapAccount() *goheap.Account
	// fullFor reports whether memory is full for a command that no partition leader admits.
	fullFor(s *session, cmd *command.Command) bool
	// fullForScripts reports whether a script must run as if memory were full.
	fullForScripts() bool
	// forecast estimates the growth of a write for which the session must evict in advance.
	forecast(s *session, l *execContext, cmd *command.Command, args [][]byte) command.Forecast
	// coverWrites makes room for the writes that a script has made so far.
	coverWrites(b *command.Budget)

	// forwards reports whether a write to key is sent to another node.
	forwards(key []byte) bool
	// checkWriteSize refuses a write that is too large for the log.
	checkWriteSize(bytes int64) error
	// makeRoom prepares memory for a large command while it arrives, or refuses the command.
	makeRoom(s *session, long *longCommand)
}

// modeBatches runs transactions, scripts and blocking commands.
type modeBatches interface {
	// proposeExec submits an EXEC like a single write. It returns false if the command needs a worker.
	proposeExec(s *session, l *execContext, cmd *command.Command, args [][]byte) bool
	// planCalls returns the arguments of a transaction's commands if the log may run them by itself.
	planCalls(s *session, queue []queued) [][][]byte
	// cacheScripts caches the EVAL scripts of a transaction that did not run on this node.
	cacheScripts(queue []queued)
	// scriptAborted is called when shutdown has interrupted a script that has written.
	scriptAborted()
	// putBack returns the element that a blocking command took for a client that has disconnected.
	putBack(db int, cmd *command.Command, args [][]byte, reply *protocol.Writer)
}

// chooseMode returns the mode that the configuration asks for.
func (srv *Server) chooseMode() mode {
	if clustersetup.Enabled(srv.config) {
		return clusterMode{srv}
	}
	return standaloneMode{srv}
}
