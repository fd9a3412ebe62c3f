// Package hotkeys implements HOTKEYS, which reports the keys that cause the most load.
//
// A Tracker has two sources. The dispatcher always feeds it a sample of all calls. Between
// HOTKEYS START and HOTKEYS STOP, the dispatcher also reports every call to a session.
package hotkeys

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/stats"
)

// Tracker holds the hot keys of a node. It is safe for concurrent use.
type Tracker struct {
	hasSlots bool
	session  atomic.Pointer[stats.HotSession] // nil before HOTKEYS START and after HOTKEYS RESET
	sampled  stats.HotKeys
}

// New returns a Tracker. hasSlots allows the SLOTS option, which only a cluster node supports.
func New(hasSlots bool) *Tracker { return &Tracker{hasSlots: hasSlots} }

// Sampled returns the counters for sampled calls.
func (t *Tracker) Sampled() *stats.HotKeys { return &t.sampled }

// Session returns the latest session, which may have stopped, or nil if there is none.
func (t *Tracker) Session() *stats.HotSession { return t.session.Load() }
