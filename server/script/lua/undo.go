package lua

import "slices"

// An epoch identifies a checkpoint. Tables, upvalues, coroutines and gmatch iterators record the epoch in which
// they were created or last saved in full. Only changes to objects of an earlier epoch are logged, so the
// temporary values of a call cost nothing.
type epoch uint64

// undoLog restores the objects that existed at a checkpoint.
type undoLog struct {
	epoch     epoch // 0 while nothing is logged
	lastEpoch epoch
	records   []func()
	logged    map[*Table]int // number of elements that were saved individually
}

// A table is copied once this many of its elements, plus 1/copyDivisor of its size, were saved individually.
// So a small change to a large table is cheap, and a loop cannot grow the log without limit.
const (
	copyAfter   = 4
	copyDivisor = 16
)

// Checkpoint logs changes to all objects that exist now, until Commit or Rollback. It may be called again
// to include newer objects. None of the three methods may be called while Lua code runs.
func (s *State) Checkpoint() {
	s.lastEpoch++
	s.epoch = s.lastEpoch
}

// Changed reports whether a change has been logged.
func (s *State) Changed() bool { return len(s.records) > 0 }

// Commit keeps the logged changes.
func (s *State) Commit() { s.undoLog = undoLog{lastEpoch: s.lastEpoch} }

// Rollback reverts the logged changes. Lua does not specify the order of a table's keys or the length of a
// table with holes, and these may differ afterwards.
func (s *State) Rollback() {
	for _, undo := range slices.Backward(s.records) {
		undo()
	}
	s.Commit()
}

// NewTable is like the function NewTable, for a table that running code creates.
func (s *State) NewTable(elements, entries int) *Table {
	t := NewTable(elements, entries)
	t.saved = s.epoch
	return t
}

// saveElement must precede a change to one element of a table.
func (u *undoLog) saveElement(t *Table, key Value) {
	if t.saved < u.epoch {
		u.logElement(t, key)
	}
}

func (u *undoLog) logElement(t *Table, key Value) {
	if u.logged == nil {
		u.logged = map[*Table]int{}
	}
	if u.logged[t]++; u.logged[t] > copyAfter+(len(t.array)+len(t.entries))/copyDivisor {
		u.saveTable(t)
		return
	}
	old := t.Get(key)
	u.records = append(u.records, func() { t.Set(key, old) })
}

// saveTable must precede any other change to a table.
func (u *undoLog) saveTable(t *Table) {
	if t.saved >= u.epoch {
		return
	}
	old := *t
	old.array = append(make([]Value, 0, cap(t.array)), t.array...) // Next depends on the capacity
	old.entries, old.index = slices.Clone(t.entries), slices.Clone(t.index)
	t.saved, u.records = u.epoch, append(u.records, func() { *t = old })
}

// saveUpvalue must precede an assignment to an upvalue of an earlier epoch.
func (u *undoLog) saveUpvalue(v *upvalue) {
	old := *v.at
	v.saved, u.records = u.epoch, append(u.records, func() { *v.at = old })
}

// cursor is the position of a gmatch iterator.
type cursor struct {
	at    int
	saved epoch
}

// saveCursor must precede a change to a cursor.
func (u *undoLog) saveCursor(c *cursor) {
	if old := *c; c.saved < u.epoch {
		c.saved, u.records = u.epoch, append(u.records, func() { *c = old })
	}
}

// saveCoroutine must be called before a suspended coroutine is resumed.
func (u *undoLog) saveCoroutine(t *State) {
	if t.co.saved >= u.epoch {
		return
	}
	for f := t.frame; f != nil; f = f.prev {
		at, old := f, *f
		u.records = append(u.records, func() { *at = old })
	}
	old, co := *t, *t.co
	old.stack, old.open = slices.Clone(t.stack), slices.Clone(t.open)
	t.co.saved = u.epoch
	u.records = append(u.records, func() {
		*t, *t.co = old, co
		for _, v := range t.open {
			v.at = &t.stack[v.index]
		}
	})
}
