package engine

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/reserve"
)

// This file manages the guards that an engine tracks for a cluster. Dropping a guard is always safe, because the
// history then decides it, or its transaction does not run.

// HasRoomForGuard reports whether this node accepts a guard from another node.
func (e *Engine) HasRoomForGuard(key []byte) bool {
	limit := e.ks.MaxMemory()
	return limit == 0 || e.watches.bytes.Load()+GuardCost+int64(len(key)) <= reserve.WatchTable.Of(limit)
}

// RetainGuards drops an owner's guards up to the serial last, except those in held, which must be sorted.
func (e *Engine) RetainGuards(owner, last uint64, held []uint64) {
	w := &e.watches
	w.mu.Lock()
	defer w.mu.Unlock()
	o := w.owners[owner]
	if o == nil {
		return
	}
	o.age = 0
	// order: removals commute
	for serial := range o.guards {
		if _, found := slices.BinarySearch(held, serial); !found && serial <= last {
			w.remove(GuardID{owner, serial})
		}
	}
}

// AgeGuards drops the guards of each node that has neither added nor retained any during the last limit calls.
func (e *Engine) AgeGuards(limit int) {
	w := &e.watches
	w.mu.Lock()
	defer w.mu.Unlock()
	// order: removals commute
	for owner, o := range w.owners {
		if o.age++; o.age > limit && owner != 0 {
			// order: removals commute
			for serial := range o.guards {
				w.remove(GuardID{owner, serial})
			}
			delete(w.owners, owner)
		}
	}
}

// GuardsIn lists the guards of partition p.
func (e *Engine) GuardsIn(p int) (ids []GuardID) {
	w := &e.watches
	w.mu.Lock()
	// order: the result is sorted
	for owner, o := range w.owners {
		// order: the result is sorted
		for serial, g := range o.guards {
			if int(g.partition) == p && owner != 0 {
				ids = append(ids, GuardID{owner, serial})
			}
		}
	}
	w.mu.Unlock()
	slices.SortFunc(ids, func(a, b GuardID) int { return cmp.Or(cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Serial, b.Serial)) })
	return ids
}

// SplitGuards follows a change of the layout, in which all partitions of a kind continue the log of the first.
func (e *Engine) SplitGuards(k layout.Kind) {
	w, l := &e.watches, e.ks.Layout().Of(k)
	e.splitHistory(l)

	w.mu.Lock()
	defer w.mu.Unlock()
	// order: each guard is handled independently
	for _, o := range w.owners {
		// order: each guard is handled independently
		for serial, g := range o.guards {
			if int(g.partition) == l.First() {
				g.partition = uint16(l.Of([]byte(g.key.key)))
				o.guards[serial] = g
			}
		}
	}
}

// DropGuards drops the guards and the history of a partition whose changes this node may miss.
func (e *Engine) DropGuards(p int) {
	e.watches.histories[p].reset()
	for _, id := range e.GuardsIn(p) {
		e.Unwatch(Guard{GuardID: id})
	}
}

// ExportGuards appends the state of guards until b has limit bytes, and returns the remaining IDs. It skips keys
// that are longer than limit.
func (e *Engine) ExportGuards(b []byte, ids []GuardID, limit int) (_ []byte, rest []GuardID) {
	w := &e.watches
	w.mu.Lock()
	defer w.mu.Unlock()
	for ; len(ids) > 0 && len(b) < limit; ids = ids[1:] {
		if g, tracked := w.find(ids[0]); tracked && len(g.key.key) <= limit {
			b = pack.AppendUvarints(b, ids[0].Owner, ids[0].Serial, uint64(g.ticket), uint64(g.key.db), bit(g.changed()))
			b = pack.AppendBytes(b, g.key.key)
		}
	}
	return b, ids
}

// ImportGuards starts tracking the result of ExportGuards. Partition p must have the data that it had at the export,
// and must not change during the call.
func (e *Engine) ImportGuards(p int, d *pack.Reader) {
	for d.More() {
		id, ticket := GuardID{d.Uvarint(), d.Uvarint()}, uint32(d.Uvarint())
		db, broken, key := int(d.Uvarint()), d.Uvarint() != 0, d.Bytes()
		if !d.Bad && e.HasRoomForGuard(key) {
			e.watches.add(id, db, key, trackedGuard{ticket: ticket, partition: uint16(p), broken: broken})
		}
	}
}
