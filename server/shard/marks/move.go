package marks

import "github.com/cachedserver/cached/server/store"

// Adopt returns the mark that a key from another partition gets in this one. Its change takes the next order, so that
// the mirrors' cursors have not passed it.
func (st *State) Adopt(key []byte, m store.Mark) store.Mark {
	if st.NoteMark(key); m.Order != 0 {
		m.Order = st.changes.Add(1)
	}
	if m.Wrong != 0 {
		m.Wrong = m.Order
	}
	return m
}
