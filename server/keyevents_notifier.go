package server

import (
	"github.com/cachedserver/cached/server/broadcast"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/invalidations"
)

// keyEventNotifier tells clients of what happens to keys: of a node that is alone directly, in a
// cluster by way of the nodes that lead (broadcast). What the engine hears goes to it, under
// stripe locks.
type keyEventNotifier interface {
	Changed(c *command.Call, by *command.Caller, ev *command.Event)
	Called(c *command.Call, by *command.Caller)
	Read(key []byte, by *command.Caller)

	// Note and Check stand around a call of a tracking client that may run on another
	// node: before it is sent, and when its answer is here.
	Note(list []broadcast.Noted, client uint64, cmd *command.Command, args [][]byte) []broadcast.Noted
	Check(list []broadcast.Noted)

	// Settled tells whether all changes from now on will be told; Await waits for it,
	// not for long.
	Settled() bool
	Await()
}

// localNotifier is the keyEventNotifier of a node that is alone.
type localNotifier struct{ srv *Server }

func (n localNotifier) Changed(c *command.Call, _ *command.Caller, ev *command.Event) {
	srv := n.srv
	if srv.stale.Armed() {
		if ch, is := invalidations.Of(c, ev); is {
			srv.stale.Add(ch)
		}
	}
	if ev.Key == nil {
		srv.tracking.Flushed()
		return
	}
	srv.notifyOf(ev)
	if c == nil && srv.tracking.Any() {
		srv.tracking.Changed(ev.Key, 0)
	}
}

// Called invalidates what a call has changed, each key once for a run of events.
func (n localNotifier) Called(c *command.Call, by *command.Caller) {
	if !n.srv.tracking.Any() {
		return
	}
	var last []byte
	for i := range c.Events {
		ev := &c.Events[i]
		silent := ev.Key == nil || ev.Class&(command.NotifyAside|command.NotifyTag) != 0
		if silent || i > 0 && string(ev.Key) == string(last) {
			continue
		}
		last = ev.Key
		n.srv.tracking.Changed(ev.Key, by.Origin)
	}
}

func (n localNotifier) Read(key []byte, by *command.Caller) { n.srv.tracking.Remember(key, by.Origin) }

func (localNotifier) Note([]broadcast.Noted, uint64, *command.Command, [][]byte) []broadcast.Noted {
	return nil
}
func (localNotifier) Check([]broadcast.Noted) {}
func (localNotifier) Settled() bool           { return true }
func (localNotifier) Await()                  {}
