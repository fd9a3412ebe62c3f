// Package diagnostics implements the commands that inspect a node's statistics and command table:
// LATENCY, SLOWLOG, COMMANDLOG and COMMAND, and the compatibility commands MODULE and LOLWUT.
//
// It only reads and resets the statistics. The dispatcher records them in package stats.
package diagnostics

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/stats"
)

// Handler runs the commands. It is safe for concurrent use.
type Handler struct {
	stats   *stats.Stats
	table   *command.Table
	version string
}

// NewHandler returns a Handler. The statistics must be indexed by the command IDs of the table.
func NewHandler(st *stats.Stats, table *command.Table, version string) Handler {
	return Handler{stats: st, table: table, version: version}
}

// Commands returns the package's rows of the command table.
func Commands() []admin.Command[Handler] {
	return slices.Concat(commandCommands(), lolwutCommands(), moduleCommands(), latencyCommands(), logCommands())
}
