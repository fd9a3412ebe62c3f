package marks

import (
	"slices"

	"github.com/cachedserver/cached/server/store"
)

// Adopt returns the mark that a key from another partition gets in this one. Its change takes the next order, so that
// the mirrors' cursors have not passed it.
func (st *State) Adopt(db int, key []byte, m store.Mark) store.Mark {
	if st.NoteMark(key); m.Order != 0 {
		m.Order = st.changes.Add(1)
	}
	if m.Wrong != 0 {
		m.Wrong = m.Order
	}
	switch { // it is kept even above the limit, because its source frees as much memory
	case m.Held:
		st.holds.Store(true)
		st.noteHeld(db, key)
	case m.Outlives:
		st.deletes.add(max(m.Stamp, st.deletes.minute*60000), tombstoneWeight(key), tombstoneTTL)
	}
	return m
}

// OwesSweep reports whether a mirror of values may lack a deletion that has no tombstone, or will soon have none.
// A mirror of names sweeps after every move.
func (st *State) OwesSweep(now int64) bool {
	return slices.ContainsFunc(st.mirrorList(), func(m Mirror) bool {
		return !m.Names && (m.Cursor.Order < st.lost.Load() || m.Cursor.Time != 0 && now-m.Cursor.Time > tombstoneTTL/2)
	})
}

// SweepUpdate returns the update with which the partition takes over a sweep that another one owes, and a function
// that reports whether it has been applied.
func (st *State) SweepUpdate() (update []byte, applied func() bool) {
	before := st.changes.Load()
	return []byte{updateSweep}, func() bool { return st.lost.Load() > before }
}

// MirrorsValue reports whether a mirror sends the value of a key in database n, or another cluster has written it.
// db must hold no lock.
func (st *State) MirrorsValue(db *store.DB, n int, key []byte) bool {
	if !st.Active() {
		return false
	}
	db.Select(n)
	db.Begin(0, true)
	db.LockKey(key)
	defer db.Unlock()
	m, marked := db.Mark(key)
	return st.mirroredAs(key, false) || marked && m.Order == 0
}
