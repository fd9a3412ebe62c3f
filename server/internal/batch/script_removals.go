package batch

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/recorder"
)

// scriptRemovals counts the keys that a script removes, so that package recorder can recognize bulk deletions.
type scriptRemovals struct {
	calls int
	net   int // removed keys, less the writes that store data
	db    int // of the last removal
	byTTL bool
}

// add counts a call that has run.
func (r *scriptRemovals) add(c *engine.Call) {
	r.calls++
	switch {
	case c.Cmd.Is(command.DenyOOM):
		r.net--
	case c.Cmd.Is(command.Removes):
		asked, _ := c.Cmd.Removals(c.Args, c.Now)
		r.net, r.db = r.net+min(asked, c.Changes), c.DB.Index()
		r.byTTL = r.byTTL || asked > 0 && c.Cmd.RemovesByTTL()
	}
}

// reportRemovals skips a script that checks something and then removes one key, because that is how locks are released.
func (h *scriptHost) reportRemovals() {
	if r := h.removals; r.net > 1 || r.net == 1 && r.calls == 1 {
		h.runner.srv.o.Timeline.NoteRemovals(h.runner.caller.actor(), recorder.Removals{DB: r.db, Removed: int64(r.net), ByScript: true, ByTTL: r.byTTL})
	}
}
