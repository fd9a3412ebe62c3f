package marks

import "github.com/cachedserver/cached/protocol/pack"

// Split distributes the state of the unsplit partition, which is all[0]. The marks stay with their keys, so every
// partition continues with the same orders and cursors. The tombstone count is divided evenly, because replicas
// expire tombstones at different moments and would not agree on a recount.
func Split(all []*State) {
	parent, n := all[0], uint32(len(all))
	share := tombstoneCounter{minute: parent.deletes.minute}
	for i, count := range parent.deletes.byAge {
		share.byAge[i] = (count + n - 1) / n
		share.present += share.byAge[i]
	}
	held := heldMarks{weight: (parent.held.weight + n - 1) / n, incomplete: parent.held.weight > 0}
	forgotten := parent.forgotten.Load().append(nil)
	parent.shortLived.mu.Lock()
	older, newer := parent.shortLived.older, parent.shortLived.newer
	parent.shortLived.mu.Unlock()
	for _, st := range all {
		st.mirrors.Store(parent.mirrors.Load())
		st.changes.Store(parent.changes.Load())
		st.lost.Store(parent.lost.Load())
		st.emptied.Store(parent.emptied.Load())
		st.flushed.Store(parent.flushed.Load())
		st.marked.Store(parent.marked.Load())
		st.others.Store(parent.others.Load())
		st.tombstoneLimit.Store(parent.tombstoneLimit.Load())
		st.deletes, st.held = share, held
		st.holds.Store(parent.holds.Load())
		st.forgotten.Store(readForgotten(&pack.Reader{Rest: forgotten})) // each needs its own filter
		st.shortLived.mu.Lock()
		st.shortLived.older, st.shortLived.newer = older, newer
		st.shortLived.mu.Unlock()
	}
}
