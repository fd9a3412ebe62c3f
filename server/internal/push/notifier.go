package push

import (
	"slices"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/server/broadcast"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/invalidations"
	"github.com/cachedserver/cached/server/tracking"
)

// Notifier tells clients of what happens to keys: of a node that is alone directly, in a
// cluster by way of the nodes that lead (broadcast). What the engine hears goes to it, under
// stripe locks.
type Notifier interface {
	Changed(c *command.Call, by *command.Caller, ev *command.Event)
	Called(c *command.Call, by *command.Caller)
	Read(db int, key []byte, by *command.Caller, tagged bool)

	// Note and Check stand around a call of a tracking client that may run on another
	// node: before it is sent, and when its answer is here.
	Note(list []broadcast.Noted, client uint64, db int, cmd *command.Command, args [][]byte) []broadcast.Noted
	Check(list []broadcast.Noted)

	// Settled tells whether all changes from now on will be told; Await waits for it,
	// not for long.
	Settled() bool
	Await()
}

// localNotifier is the Notifier of a node that is alone.
type localNotifier struct {
	events   *Events
	tracking *tracking.Table
	stale    *invalidations.Ring
}

// NewLocalNotifier returns the Notifier of a standalone node.
func NewLocalNotifier(e *Events, t *tracking.Table, stale *invalidations.Ring) Notifier {
	return &localNotifier{e, t, stale}
}

func (n *localNotifier) Changed(c *command.Call, _ *command.Caller, ev *command.Event) {
	if n.stale.Armed() {
		if ch, is := invalidations.Of(c, ev); is {
			n.stale.Add(ch)
		}
	}
	if ev.Key == nil {
		n.tracking.Flushed(ev.DB)
		return
	}
	n.events.Publish(ev)
	if c == nil && n.tracking.Any() {
		n.tracking.Changed(ev.DB, ev.Key, 0)
	}
}

// Called invalidates what a call has changed, each key once for a run of events.
func (n *localNotifier) Called(c *command.Call, by *command.Caller) {
	if !n.tracking.Any() {
		return
	}
	var last *command.Event
	var dropped []string // the namespaces whose tagged keys are invalidated
	for i := range c.Events {
		ev := &c.Events[i]
		if ev.Class&command.NotifyTag != 0 {
			if space, _ := namespace.Split(ev.Key); !slices.Contains(dropped, string(space)) {
				dropped = append(dropped, string(space))
				n.tracking.TagsInvalidated(string(space))
			}
		}
		silent := ev.Key == nil || ev.Class&(command.NotifyAside|command.NotifyTag) != 0
		if silent || last != nil && ev.DB == last.DB && string(ev.Key) == string(last.Key) {
			continue
		}
		last = ev
		n.tracking.Changed(ev.DB, ev.Key, by.Origin)
	}
}

func (n *localNotifier) Read(_ int, key []byte, by *command.Caller, tagged bool) {
	if tagged {
		n.tracking.RememberTagged(key, by.Origin)
	} else {
		n.tracking.Remember(key, by.Origin)
	}
}

func (*localNotifier) Note([]broadcast.Noted, uint64, int, *command.Command, [][]byte) []broadcast.Noted {
	return nil
}
func (*localNotifier) Check([]broadcast.Noted) {}
func (*localNotifier) Settled() bool           { return true }
func (*localNotifier) Await()                  {}

// listener is the server's ear at the engine: what it hears becomes keyspace
// notifications and invalidations of what clients cache. It is called under the
// stripes' locks, so both are sent in the order of the changes.
type listener struct {
	notifier Notifier
	tracking *tracking.Table
}

// NewListener returns the engine's listener.
func NewListener(n Notifier, t *tracking.Table) engine.Listener { return &listener{n, t} }

// Changed publishes an event, if its class is wanted.
func (e *listener) Changed(c *engine.Call, ev *command.Event) {
	if c == nil {
		e.notifier.Changed(nil, nil, ev)
		return
	}
	e.notifier.Changed(&c.Call, &c.Caller, ev)
}

// Called invalidates what a call has changed.
func (e *listener) Called(c *engine.Call) { e.notifier.Called(&c.Call, &c.Caller) }

// Read notes the keys that a call has read for a client that caches.
func (e *listener) Read(c *engine.Call) {
	defer e.tracking.Trim()
	if i := c.Cmd.OneKey(); i != 0 {
		e.notifier.Read(c.DB.Index(), c.Args[i], &c.Caller, c.DB.HasTags(c.Args[i]))
		return
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	for _, key := range c.Keys {
		e.notifier.Read(c.DB.Index(), key, &c.Caller, c.DB.HasTags(key))
	}
}
