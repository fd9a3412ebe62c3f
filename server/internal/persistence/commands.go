// Package persistence serves the commands that write snapshots and rewrite the append-only file,
// and converts disk errors into replies. Package persist does the work.
package persistence

import (
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// Disk is the part of persist.Disk that the commands use.
type Disk interface {
	Save() (part string, err error)
	BGSave(schedule bool) (scheduled bool, err error)
	Rewrite() (scheduled bool, err error)
	LastSave() time.Time
}

// Handler runs the persistence commands.
type Handler struct{ Disk Disk }

// Commands returns BGREWRITEAOF, BGSAVE, LASTSAVE and SAVE.
func Commands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "BGREWRITEAOF", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Rewrites the append-only file in the background.",
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading,
		}, Run: Handler.bgRewriteAOF},
		{Command: command.Command{
			Name: "BGSAVE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "[SCHEDULE]",
			Summary: "Writes a snapshot in the background.",
			Notes:   []string{"The snapshot omits the cache databases of a cluster."},
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading,
		}, Run: Handler.bgSave},
		{Command: command.Command{
			Name: "LASTSAVE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Returns the time of the last successful save.",
			Flags:   admin.AlwaysFlags | command.Fast, Categories: command.CatAdmin | command.CatDangerous, Tips: []string{admin.TipVaries},
		}, Run: Handler.lastSave},
		{Command: command.Command{
			Name: "SAVE", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Summary: "Writes a snapshot and waits for it to complete.",
			Notes:   []string{"The snapshot omits the cache databases of a cluster."},
			Flags:   command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti | command.Unbounded,
		}, Run: Handler.save},
	}
}

func (h Handler) bgRewriteAOF(c *engine.Call) {
	scheduled, err := h.Disk.Rewrite()
	switch {
	case err != nil:
		c.Out.Error(ErrDisk(err))
	case scheduled:
		c.Out.Simple("Background append only file rewriting scheduled")
	default:
		c.Out.Simple("Background append only file rewriting started")
	}
}

func (h Handler) bgSave(c *engine.Call) {
	if len(c.Args) == 2 && !argv.Is(c.Args[1], "SCHEDULE") {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	scheduled, err := h.Disk.BGSave(len(c.Args) == 2)
	switch {
	case err != nil:
		c.Out.Error(ErrDisk(err))
	case scheduled:
		c.Out.Simple("Background saving scheduled")
	default:
		c.Out.Simple("Background saving started")
	}
}

func (h Handler) lastSave(c *engine.Call) { c.Out.Int(h.Disk.LastSave().Unix()) }

func (h Handler) save(c *engine.Call) {
	part, err := h.Disk.Save()
	switch {
	case err != nil:
		c.Out.Error(ErrDisk(err))
	case part != "":
		c.Out.Simple("PARTIAL " + part + " were written: this node has no replicas of the other partitions")
	default:
		c.Out.OK()
	}
}
