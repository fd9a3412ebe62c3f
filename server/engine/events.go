package engine

import (
	"bytes"
	"iter"
	"sync/atomic"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// A Listener hears of changes of the keyspace in the one order that there is:
// under the locks of the call that makes them. It must be quick, wait for nothing
// and keep no slice that it is given.
type Listener interface {
	// Changed tells of an event of a call, or, with c nil, of a key that expired or
	// was evicted.
	Changed(c *Call, ev *command.Event)

	// Called tells that a call which had events is over.
	Called(c *Call)

	// Read tells that a call marked Tracked has read its keys.
	Read(c *Call)
}

// hearing says which events are worth recording.
type hearing struct {
	_        [64]byte
	classes  atomic.Uint32 // that the listener wants
	trackers atomic.Int64  // clients that want to know of all changes
	waiting  atomic.Int64  // calls that wait for keys
	_        [64]byte
	listener Listener
}

// every is what must be recorded when somebody watches, tracks or waits: changes
// of any kind, but not reads that found nothing.
const every = ^(command.NotifyAside | command.NotifySubkeys)

// Listen has l hear of changes. To be called before the first call is run.
func (e *Engine) Listen(l Listener) { e.hearing.listener = l }

// Hear chooses the classes of events that the listener wants at all times.
func (e *Engine) Hear(classes command.NotifyClass) { e.hearing.classes.Store(uint32(classes)) }

// Hears reports whether the listener wants a class of events.
func (e *Engine) Hears(class command.NotifyClass) bool {
	return command.NotifyClass(e.hearing.classes.Load())&class != 0
}

// Track counts clients that want to know of every change of a key; delta may be
// negative.
func (e *Engine) Track(delta int) { e.hearing.trackers.Add(int64(delta)) }

// wanted is what a call whose stripes are locked has to record.
func (e *Engine) wanted() command.NotifyClass {
	set := command.NotifyClass(e.hearing.classes.Load())
	if e.watches.live.Load() != 0 || e.hearing.trackers.Load() != 0 || e.hearing.waiting.Load() != 0 {
		set |= every
	}
	return set
}

// tell passes on what a call has recorded. ready gathers keys that others may
// wait for.
func (e *Engine) tell(c *Call, ready *readyKeys) {
	for i := range c.Events {
		ev := &c.Events[i]
		e.noteWatched(c.DB, ev)
		if c.DB.IsStray(ev.Key) {
			continue
		}
		if l := e.hearing.listener; l != nil {
			l.Changed(c, ev)
		}
		e.waiters.note(ev, ready)
	}
	if l := e.hearing.listener; l != nil {
		if len(c.Events) > 0 {
			l.Called(c)
		}
		if c.Tracked && c.Wait == nil && (c.Cmd.Is(command.Read) || c.Cmd.Quick != nil) {
			l.Read(c)
		}
	}
	clear(c.Events)
	c.Events = c.Events[:0]
}

// removals are the events of keys that leave without a call that asked for it.
var removals = [...]command.Event{
	store.Expired:       {Class: command.NotifyExpired, Name: "expired"},
	store.Evicted:       {Class: command.NotifyEvicted, Name: "evicted"},
	store.FieldsExpired: {Class: command.NotifyHash, Name: "hexpired"},
	store.Emptied:       {Class: command.NotifyGeneric, Name: "del"},
	store.Ended:         {Class: command.NotifyLease, Name: "lease-end"},
}

// Removed is what the keyspace's owner gives it as [store.Options].Removed.
func (e *Engine) Removed(db int, key []byte, why store.Removal) {
	if j := e.journals.Load(); j != nil && why != store.FieldsExpired {
		j.removed(e.partitionOf(db, key), db, key)
	}
	if why == store.FieldsExpired && e.ks.Layout().Partitioned() {
		e.NoteChange(e.ks.Layout().In(db).Of(key), db, key)
	}
	if e.wanted()&removals[why].Class != 0 {
		e.tellRemoved(db, key, why)
	}
}

// wantsFields tells whether somebody wants to know which fields of hashes an event is about.
func (e *Engine) wantsFields() bool {
	set := e.wanted()
	return set&command.NotifyHash != 0 && set&command.NotifySubkeys != 0
}

// tellExpired is tellRemoved of fields of a hash that are about to expire, with their names.
func (e *Engine) tellExpired(db int, key []byte, fields iter.Seq[[]byte]) {
	ev := removals[store.FieldsExpired]
	ev.DB, ev.Key = db, key
	for name := range fields {
		ev.Fields = append(ev.Fields, bytes.Clone(name)) // each ends with the next
	}
	if l := e.hearing.listener; l != nil && len(ev.Fields) > 0 {
		l.Changed(nil, &ev)
	}
}

// tellRemoved is apart since its event goes to the Go heap: most evictions are
// nobody's business, and must leave no garbage.
func (e *Engine) tellRemoved(db int, key []byte, why store.Removal) {
	ev := removals[why]
	ev.DB, ev.Key = db, key
	if why == store.FieldsExpired {
		e.watches.note(db, key, -1) // checkGuards detects the removal of a whole key
	}
	told := why == store.FieldsExpired && e.wantsFields()
	if l := e.hearing.listener; l != nil && !told {
		l.Changed(nil, &ev)
	}
}
