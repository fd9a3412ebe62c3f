package shutdown

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// Handler runs SHUTDOWN.
type Handler struct{ State *State }

// Commands returns SHUTDOWN.
func Commands() []admin.Command[Handler] {
	return []admin.Command[Handler]{{Command: command.Command{
		Name: "SHUTDOWN", Group: "server", Since: "1.0.0", Complexity: "O(1)",
		Syntax:  "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
		Summary: "Stops the node.",
		Flags:   command.Admin | command.NoScript | command.Loading | command.Stale | command.NoMulti | command.AllowBusy,
	}, Run: Handler.shutDown, Traits: admin.Early}}
}

// shutDown sends no reply on success, because the connection closes with the node.
func (h Handler) shutDown(c *engine.Call) {
	var save, nosave, abort, now, force bool
	for _, word := range c.Args[1:] {
		switch {
		case argv.Is(word, "SAVE"):
			save = true
		case argv.Is(word, "NOW"):
			now = true
		case argv.Is(word, "ABORT"):
			abort = true
		case argv.Is(word, "NOSAVE"):
			nosave = true
		case argv.Is(word, "FORCE"):
			force = true
		default:
			c.Out.Error(protocol.ErrSyntax)
			return
		}
	}
	switch {
	case abort && len(c.Args) > 2, save && nosave:
		c.Out.Error(protocol.ErrSyntax)
	case abort:
		c.Out.Error(errNoShutdown)
	case save:
		h.State.request(now, force, saveAlways)
	case nosave:
		h.State.request(now, force, saveNever)
	default:
		h.State.request(now, force, saveByDefault)
	}
}
