// Package engine is the state machine: it takes one call after the other and
// runs its handler on the keyspace with the right stripes locked.
//
// The life of a write: the server calls PerformEvictions, which evicts until the
// call may take memory, then hand the call to a Log. The Log of a single node
// (Solo) applies it at once; a cluster's log applies it when a majority has it.
// Apply locks the stripes of the call's keys in index order, runs the handler,
// which writes its reply to the call's writer, and unlocks. A read comes in by
// Read and differs only in what it promises: it changes nothing.
//
// The engine never waits for anything but stripe locks, sees no clock, no
// connection and no randomness but the call's own. Who may run what, and when,
// is the server's business; how a value is kept is the store's.
package engine

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// Engine runs calls on one keyspace. Safe for any number of goroutines, each
// with calls (and store views) of its own.
type Engine struct {
	ks *store.Keyspace

	hearing  hearing                  // who wants to know of changes
	watches  watches                  // what WATCH compares
	waiters  waiters                  // blocking calls
	journals atomic.Pointer[journals] // keep what changes the keyspace; nil: nothing does

	listed atomic.Pointer[func(key []byte) bool] // see ListChanges; nil: no key is

	// broken is told of a handler's panic, after the stripes are free again.
	broken func(HandlerPanic)
}

// New returns an engine over ks. broken, if not nil, hears of every handler
// that panicked.
func New(ks *store.Keyspace, broken func(HandlerPanic)) *Engine {
	if broken == nil {
		broken = func(HandlerPanic) {}
	}
	e := &Engine{ks: ks, broken: broken}
	e.watches.open(ks.Layout().Limit())
	ks.Expiring(e.expiring)
	return e
}

// Keyspace returns what the engine runs on.
func (e *Engine) Keyspace() *store.Keyspace { return e.ks }

// Read runs a call that changes nothing.
func (e *Engine) Read(c *Call) { e.run(c) }

// ReadAndUnlock is Read for a non-blocking call whose stripes the caller has locked.
func (e *Engine) ReadAndUnlock(c *Call) {
	defer e.settle(c, c.Out.Mark())
	defer c.DB.Unlock()
	e.call(c, nil)
	if len(c.Events) > 0 || c.Tracked {
		e.tell(c, nil)
	}
}

// Apply runs a call that may change the keyspace. Nothing else does.
func (e *Engine) Apply(c *Call) { e.run(c) }

func (e *Engine) run(c *Call) {
	defer e.settle(c, c.Out.Mark())
	if lock(c) {
		defer c.DB.Unlock() // before settle, so that whoever hears of a panic may look
	}
	if c.Cmd.Is(command.Write) && e.hearing.waiting.Load() != 0 {
		e.widen(c)
	}
	if c.Origin != 0 { // a replayed call keeps its time
		c.Now = e.ks.Refresh(c.Now)
	}
	c.Alone = !c.Tracked
	e.call(c, nil)
	c.Alone = false
	if len(c.Events) > 0 || c.Wait != nil || c.Tracked {
		e.conclude(c, new(readyKeys))
	}
}

// call runs a call's handler. Its stripes are locked. batch: what the call changes
// is kept with the rest of a batch; nil: on its own.
func (e *Engine) call(c *Call, batch *[]byte) {
	c.Changes, c.Wait, c.Events = 0, nil, c.Events[:0]
	c.Wanted, c.Now = e.wanted(), e.ks.Current(c.Now)
	c.DB.Begin(c.Now, c.NoTouch && !c.Cmd.Is(command.Touches))
	c.ListChanges(e.listedKeys())
	c.History = nil
	if c.DB.Partition() >= 0 && !c.Silent { // a silent call repeats changes that the history has
		c.History = e
	}
	j := e.journals.Load()
	if j == nil && batch == nil {
		c.Kept, c.Instead, c.Behind = false, nil, nil // a call may be another's after one that was kept
		c.Execute()
		notifyRemovedHidden(c)
		return
	}
	c.Kept, c.Instead, c.Behind, c.Lengthened = true, nil, nil, nil
	seed := c.Rand.Seed()
	c.Execute()
	notifyRemovedHidden(c)
	if c.Changes > 0 && (c.Wait == nil || c.Instead != nil) && c.Cmd.Flags&(command.Write|command.MayReplicate) != 0 {
		j.record(c, seed, batch)
	}
	if c.Wait == nil || c.Instead != nil {
		appendChanges(batch, c)
	}
	c.Instead, c.Behind = nil, nil // they may refer to a large reply or value, which an idle Call would keep alive
}

// notifyRemovedHidden makes changes, and events for those who wait, of the keys that a call took
// away though it saw none: what the read-through family hides from it.
func notifyRemovedHidden(c *Call) {
	if c.DB.RemovedHidden() {
		c.DB.EachRemovedHidden(c.NotifyRemovedHidden)
	}
}

// conclude tells others what a call did, while its stripes are locked: who reads,
// watches and tracks, and then those who wait for what it brought.
func (e *Engine) conclude(c *Call, ready *readyKeys) {
	if len(c.Events) > 0 || c.Tracked {
		e.tell(c, ready)
	}
	if c.Wait != nil {
		e.addWaiter(c)
		return
	}
	if len(ready.list) > 0 {
		e.serve(c.DB, c.Now, ready)
	}
}

// within runs a call inside of another or of a batch, whose locks suffice for it.
func (e *Engine) within(c *Call, ready *readyKeys) {
	defer e.settle(c, c.Out.Mark())
	c.Budget.Committed = false
	e.call(c, ready.batch)
	if len(c.Events) > 0 || c.Tracked {
		e.tell(c, ready)
	}
}

// lock takes the stripes that the call may touch, and tells whether it took
// any. For a command that may touch any key it takes none: the store's
// whole-database methods lock stripe by stripe, so that no scan holds up the
// others. It takes all for one that must seem to happen in an instant.
func lock(c *Call) bool {
	if i := c.Cmd.OneKey(); i != 0 {
		c.DB.LockKey(c.Args[i])
		return true
	}
	return lockMany(c)
}

func lockMany(c *Call) bool {
	switch {
	case c.Cmd.Is(command.AtOnce):
		c.DB.LockAll()
		return true
	case c.Cmd.Is(command.AllKeys):
		return false
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	if len(c.Keys) == 0 {
		return false
	}
	c.DB.LockKeys(c.Keys)
	return true
}
