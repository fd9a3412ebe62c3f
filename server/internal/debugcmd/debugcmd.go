// Package debugcmd implements DEBUG, to the extent that the test suites of Redis and its clients need it.
//
// The dispatcher checks enable-debug-command before it calls a handler.
package debugcmd

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/replicas"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/store"
)

// Handler runs DEBUG for one call.
type Handler struct {
	Conn     Conn
	Switches Switches

	Keyspace *store.Keyspace
	Log      engine.Log
	Table    *command.Table
	Disk     *persist.Disk
	Replicas *replicas.Set
	Scripts  interface{ Libraries() []*script.Library }
	Shards   interface {
		CatchUp(limit time.Duration) bool
	} // nil on a standalone node
	Leak    *atomic.Pointer[[]byte] // see DEBUG LEAK-HEAP
	Logger  *slog.Logger
	Closing <-chan struct{} // closed at shutdown
}

// Conn is the calling connection.
type Conn interface {
	// DB returns the selected database.
	DB() int
	// Flush sends the calls that the connection has submitted to other nodes.
	Flush()
}

// Switches change the node's behaviour for tests.
type Switches interface {
	// PauseCron stops or resumes all background work.
	PauseCron(paused bool)
	// PauseExpiry stops or resumes the background deletion of expired keys.
	PauseExpiry(paused bool)
	// OpenScripts lets scripts call the commands that have the trait admin.ScriptableInTests.
	OpenScripts(open bool)
}
