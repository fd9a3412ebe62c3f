package marks

import (
	"bytes"
	"maps"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// This file decides which keys an entry marks. They are the keys that its calls have listed as changed
// (command.Change). Every replica computes the lists of a batch itself, and reads those of effects from
// the entry. Entries older than command.ListsChangesFrom mark the keys that their commands name.

// marker marks the changes of one entry.
type marker struct {
	*State
	db     *store.DB
	now    int64
	listed bool // the entry's calls list their changes
	locked bool // the partition's stripes are locked

	keepsReleased bool // the tombstones that this entry releases last for releasedTTL
}

func (st *State) marker(db *store.DB, e *wire.Entry, locked bool) marker {
	return marker{State: st, db: db, now: e.Now, listed: e.Version >= command.ListsChangesFrom, locked: locked}
}

// MayHaveMark reports whether a change to a key can affect its mark.
func (st *State) MayHaveMark(key []byte) bool { return st.others.Load() || st.mirrored(key) }

// MarkCall marks the changes of a call that has just been replayed.
func (st *State) MarkCall(e *wire.Entry, c *engine.Call, held bool) {
	if !st.marked.Load() {
		return
	}
	m := st.marker(c.DB, e, held)
	if c.Changes > 0 {
		m.markCommand(c.Cmd, c.Args)
	}
	if m.listed && c.Changes > 0 && c.Cmd.Is(command.DropsTags) && !c.Cmd.Is(command.Unmarked) {
		for _, tag := range slices.CompactFunc(slices.Clone(c.Args[1:]), bytes.Equal) {
			m.skipOrder(tag)
		}
	}
	for _, ch := range c.Changed() {
		m.markChange(ch)
	}
}

// MarkEffects marks the keys changed by the effects in d, whether they were replayed or speculated.
func (st *State) MarkEffects(db *store.DB, e *wire.Entry, d pack.Reader) {
	if !st.marked.Load() {
		return
	}
	m := st.marker(db, e, false)
	effects := engine.ReadEffects(d.Rest) // the replica has already validated them
	for effects.Next() {
		was := &effects.Entry
		m.db.Select(int(was.DB))
		m.db.Begin(e.Now, true)
		for _, args := range was.Commands {
			if was.Now == 0 {
				m.markEvicted(args[1])
			} else if engine.IsChangeList(args) {
				engine.EachChange(args, m.markChange)
			} else if cmd, err := st.table.Resolve(args); err == nil {
				m.markCommand(cmd, args)
			}
		}
	}
}

// markCommand marks the changes of a command that are in no list.
func (m marker) markCommand(cmd *command.Command, args [][]byte) {
	switch {
	case cmd.Is(command.Unmarked):
	case cmd.Is(command.Marks):
		cmd.EachChanged(args, m.countDeleted)
	case cmd.Is(command.Empties):
		m.markEmptied(cmd)
	case cmd.Is(command.DropsTags):
		m.markTags(args[1:])
	case !m.listed:
		fill := cmd.IsFill(args)
		cmd.EachChanged(args, func(key []byte) {
			m.markChange(command.Change{DB: m.db.Index(), Key: key, Fill: fill})
		})
	}
}

// skipOrder uses up the order that release 0.6.0 gives to a tag, which it takes for a key. The cursors of the mirrors
// count orders, so a replayed log must count them as that release did.
func (m marker) skipOrder(tag []byte) {
	if m.mirrored(tag) {
		m.changes.Add(1)
	}
}

// markChange marks a key, if another cluster has a copy of it or has sent one.
func (m marker) markChange(ch command.Change) {
	if m.db.Layout().Of(ch.Key) != m.p { // a tag in an entry of release 0.6.0
		m.skipOrder(ch.Key)
		return
	}
	defer m.db.Select(m.db.Index())
	m.db.Select(ch.DB)
	m.lock(ch.Key)
	defer m.unlock()
	was, there := m.db.Mark(ch.Key)
	next := m.nextMark(was)
	if ch.TTLOnly && m.ordersExactly() {
		next = m.touch(was, next.Order)
	}

	switch {
	case ch.Fill && m.mirroredAs(ch.Key, false): // a loaded value makes no other cluster's value stale
		next.Wrong = was.Wrong
	case ch.Fill, !there && !m.mirrored(ch.Key):
		return
	}
	if m.holds.Load() && m.mirrored(ch.Key) {
		m.holdMark(ch, next)
	} else {
		m.keepMark(ch, next)
	}
}

// markEvicted drops the mark of an evicted key. A mirror that has not sent the key's last change must sweep.
func (m marker) markEvicted(key []byte) {
	m.lock(key)
	defer m.unlock()
	if was, _ := m.db.Mark(key); m.listed && was.Order > m.lost.Load() {
		m.lost.Store(was.Order)
	}
	m.db.DropMark(key)
}

// markEmptied records a command that changes whole databases.
func (m marker) markEmptied(cmd *command.Command) {
	order := m.changes.Load() + 1
	switch {
	case m.listed && (m.mirrors.Load() == nil || cmd.Is(command.Swaps)): // a swap has listed its keys
		return
	case m.listed && cmd.Is(command.EmptiesSelected):
		flushed := map[int]uint64{}
		maps.Copy(flushed, m.flushedDatabases())
		flushed[m.db.Index()] = order
		m.flushed.Store(&flushed)
	default:
		m.emptied.Store(order)
	}
	m.changes.Store(order)
}

// countDeleted applies the limit on tombstones to a key that another cluster has deleted.
func (m marker) countDeleted(key []byte) {
	m.lock(key)
	defer m.unlock()
	if _, found := m.db.Peek(key); !found && !m.addTombstone(key) {
		m.db.DropMark(key)
	}
}

// holdMark gives a mirrored key its mark. The mark is held if the remote copy would otherwise outlive it.
func (m marker) holdMark(ch command.Change, mark store.Mark) {
	was, until, there := m.db.MarkWithExpiry(ch.Key)
	v, found := m.db.Peek(ch.Key)
	var expireAt int64
	if found {
		expireAt = v.ExpireAt()
	}

	// A key without a mark is older than its mirror, so its copy may have any TTL.
	expiresSoon := expireAt != 0 && expireAt < m.now+tombstoneTTL
	shortened := expiresSoon && (there || !ch.Created) && (until == 0 || until > expireAt)
	switch {
	case (!found || shortened || was.Held) && m.hold(ch.Key, mark, was, !found || ch.Ends):
	case found:
		if expiresSoon && !ch.Fill && m.mirroredAs(ch.Key, true) {
			m.shortLived.note(mark.Order, expireAt)
		}
		m.db.SetMark(ch.Key, mark, expireAt)
	default:
		m.db.DropMark(ch.Key)
	}
	m.announce(ch.Key, mark)
}

// keepMark is holdMark for a key that only other clusters mirror, and for entries that earlier releases apply. It
// keeps a tombstone for tombstoneTTL.
func (m marker) keepMark(ch command.Change, mark store.Mark) {
	v, found := m.db.Peek(ch.Key)
	switch {
	case found:
		expireAt := v.ExpireAt()
		until := m.markExpiry(ch, mark.Order, expireAt)
		mark.Outlives = until != expireAt
		if until != 0 && until < m.now+tombstoneTTL && !ch.Fill && (!m.listed || m.mirroredAs(ch.Key, true)) {
			m.shortLived.note(mark.Order, until)
		}
		m.db.SetMark(ch.Key, mark, until)
	case m.addTombstone(ch.Key):
		mark.Outlives = true
		m.db.SetMark(ch.Key, mark, m.now+tombstoneTTL)
	default:
		m.lost.Store(mark.Order)
		m.db.DropMark(ch.Key)
	}
	m.announce(ch.Key, mark)
}

// markExpiry returns when the mark of a changed key expires, which is normally with the key at expireAt. If the change
// shortens the TTL, the remote copy outlives the key until the change is sent. The mark then lasts as long as that
// copy, up to tombstoneTTL. A key without a mark is older than its mirror, so its copy may have any TTL.
func (m marker) markExpiry(ch command.Change, order uint64, expireAt int64) int64 {
	if expireAt == 0 || expireAt >= m.now+tombstoneTTL {
		return expireAt
	}
	was, until, there := m.db.MarkWithExpiry(ch.Key)
	if until == 0 || until > m.now+tombstoneTTL {
		until = m.now + tombstoneTTL
	}
	switch {
	case !there && (ch.Created || !m.listed), until <= expireAt:
		return expireAt
	case was.Outlives || m.addTombstone(ch.Key):
		return until
	}
	m.lost.Store(order)
	return expireAt
}

// markTags marks the tags that hash to this partition. Every partition receives all tags.
func (m marker) markTags(tags [][]byte) {
	if m.mirrors.Load() == nil {
		return
	}
	defer m.db.Select(m.db.Index())
	m.db.Select(m.db.Databases())
	for _, tag := range tags {
		if m.db.Layout().Of(tag) != m.p {
			continue
		}
		m.lock(tag)
		was, _ := m.db.Mark(tag)
		mark := m.nextMark(was)
		switch {
		case m.holds.Load():
			m.hold(tag, mark, was, true)
		case m.addTombstone(tag):
			m.db.SetMark(tag, mark, m.now+tombstoneTTL)
		default:
			m.lost.Store(mark.Order)
		}
		m.announce(tag, mark)
		m.unlock()
	}
}

// ordersExactly reports whether marks may have a Tick and Touched. The targets of earlier releases compare only stamps.
func (st *State) ordersExactly() bool {
	return st.holds.Load() && !slices.ContainsFunc(st.mirrorList(), func(m Mirror) bool { return !m.Names && !m.Current })
}

// nextMark returns the mark of a write, which wins over the previous one even if another cluster's clock is ahead.
func (m marker) nextMark(was store.Mark) store.Mark {
	n := m.changes.Load() + 1
	next := store.Mark{Stamp: max(m.now, was.Stamp+1), Writer: m.node.ClusterNumber(), Order: n, Wrong: n}
	if was.Stamp >= m.now && m.ordersExactly() { // the stamp of a busy key would run into the future
		next.Stamp, next.Tick = was.Stamp, was.Tick+1
	}
	return next
}

// touch returns the mark of a change to only the TTL. It keeps the version, so it loses against any other write.
func (m marker) touch(was store.Mark, order uint64) store.Mark {
	if was.Stamp == 0 {
		was = store.Mark{Stamp: command.UnmarkedStamp, Writer: m.node.ClusterNumber()}
	}
	return store.Mark{Stamp: was.Stamp, Tick: was.Tick, Writer: was.Writer, Touched: max(m.now*1000, was.Touched+1), Order: order, Wrong: order}
}

// heal applies a HealUpdate. The new stamp is the highest that a target can have accepted, so it replaces the copies.
func (m marker) heal(db int, key []byte) {
	if m.db.Layout().Of(key) != m.p {
		return
	}
	defer m.db.Select(m.db.Index())
	m.db.Select(db)
	m.db.Begin(m.now, true)
	m.lock(key)
	defer m.unlock()

	mark, until, _ := m.db.MarkWithExpiry(key)
	if mark.Stamp > m.now+command.MaxAhead {
		order := m.changes.Load() + 1
		mark.Stamp, mark.Order, mark.Wrong = m.now+command.MaxAhead, order, order
		m.db.SetMark(key, mark, until)
		m.announce(key, mark)
	}
}

// announce reports a new mark to the mirrors.
func (m marker) announce(key []byte, mark store.Mark) {
	m.OnMark(m.db.Index(), key, mark)
	m.changes.Store(mark.Order) // last, so that a reader of this order knows that OnMark has seen all changes up to it
}

func (m marker) lock(key []byte) {
	if !m.locked {
		m.db.LockKey(key)
	}
}

func (m marker) unlock() {
	if !m.locked {
		m.db.Unlock()
	}
}
