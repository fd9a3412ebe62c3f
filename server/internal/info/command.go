package info

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// Conn is the node as the calling connection sees it.
type Conn interface {
	// Snapshot collects the given sections. For a script it omits Usage, because reading that
	// takes the stripes that the script holds.
	Snapshot(set Sections, scripted bool) *Snapshot
	// Reply calls write with the call's writer. It does so on another goroutine if collecting
	// the sections would make an event loop wait for other nodes.
	Reply(c *engine.Call, set Sections, write func(*protocol.Writer))
	// Unlocked returns the sections that can be collected without taking a stripe.
	Unlocked() Sections
}

// Handler runs INFO.
type Handler struct{ Conn Conn }

// Commands returns the row of INFO.
func Commands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "INFO", Group: "server", Since: "1.0.0", Complexity: "O(1)",
			Syntax:  "[section [section ...]]",
			Summary: "Reports the node's state and statistics.",
			Flags:   admin.AlwaysFlags, Categories: command.CatDangerous, Tips: []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
		}, Run: Handler.info, Traits: admin.Early, Unlocked: Handler.unlocked},
	}
}

func (h Handler) info(c *engine.Call) {
	set, scripted := Select(argv.Strings(c.Args[1:])...), c.Scripted
	h.Conn.Reply(c, set, func(out *protocol.Writer) {
		h.Conn.Snapshot(set, scripted).reply(out, set)
	})
}

func (h Handler) unlocked(args [][]byte) bool {
	return Select(argv.Strings(args[1:])...)&^h.Conn.Unlocked() == 0
}
