package engine

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// What follows is for a log that orders calls by itself. It holds the stripes of a
// partition (store.DB.Only, LockAll) while it runs calls on them.

// Replay runs a call of an entry. Nobody who waits is served by it: whoever chose
// the entry has seen to that.
func (e *Engine) Replay(c *Call) {
	defer e.settle(c, c.Out.Mark())
	c.NoWait, c.Budget.Committed = true, true
	e.call(c, nil)
	if c.Silent {
		clear(c.Events)
		c.Events = c.Events[:0]
	} else if len(c.Events) > 0 || c.Tracked {
		e.tell(c, nil)
	}
}

// LockAndReplay is Replay of a call whose stripes are not held yet.
func (e *Engine) LockAndReplay(c *Call) {
	if lock(c) {
		defer c.DB.Unlock()
	}
	e.Replay(c)
}

// Speculate runs a call before it is ordered. What changes the keyspace is kept: entries,
// each behind its length, that do the same wherever they are replayed. A call that
// waits becomes a Waiter; those that it serves are part of it.
func (e *Engine) Speculate(c *Call, kept *[]byte) {
	defer e.settle(c, c.Out.Mark())
	c.NoWait, c.Budget.Committed = false, false
	e.call(c, kept)
	ready := readyKeys{batch: kept}
	e.conclude(c, &ready)
}

// SpeculateBatch is Speculate for a batch.
func (e *Engine) SpeculateBatch(b *Batch, kept *[]byte) {
	b.DB.Begin(b.Now, true)
	e.transact(b, kept)
}

// Waited tells whether somebody waits for a key.
func (e *Engine) Waited(key []byte) bool {
	return e.hearing.waiting.Load() != 0 && e.waiters.waited(key)
}

// Waiting tells whether anybody waits for anything.
func (e *Engine) Waiting() bool { return e.hearing.waiting.Load() != 0 }

// Quick answers a call that may write, if that changes nothing, and only looks. False:
// it has to be ordered, and has left no trace.
func (e *Engine) Quick(c *Call) (done bool) {
	mark := c.Out.Mark()
	defer e.settle(c, mark)
	if lock(c) {
		defer c.DB.Unlock()
	}
	c.Changes, c.Wait, c.Events, c.Wanted = 0, nil, c.Events[:0], e.wanted()
	c.DB.Begin(c.Now, c.NoTouch && !c.Cmd.Is(command.Touches))
	if done = c.Cmd.Quick(&c.Call); !done {
		c.Out.Truncate(mark)
		c.Events = c.Events[:0]
		return false
	}
	if len(c.Events) > 0 || c.Tracked {
		e.tell(c, nil)
	}
	return true
}

// SpeculateAgain is RunAgain on stripes that are held, before it is ordered: what it
// changes is kept.
func (e *Engine) SpeculateAgain(db *store.DB, w *Waiter, now int64, kept *[]byte) {
	ready := readyKeys{batch: kept}
	e.again(db, w, now, &ready)
}
