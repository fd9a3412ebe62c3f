package engine

import "sync/atomic"

// A leader runs writes before they commit. Such a write breaks guards immediately, and its rollback restores them.
// Otherwise a transaction that is retried would conflict with its own first attempt.

// watchSpeculation holds the uncommitted changes of a partition's watched keys.
type watchSpeculation struct {
	entry   atomic.Int64     // position of the entry that is being built, or 0 outside a speculation
	changes []*pendingChange // guarded by watches.mu
	dirty   atomic.Bool      // changes is not empty
}

// pendingChange is the last change of a key in one entry.
type pendingChange struct {
	key    *watchedKey
	entry  int64
	number uint64
}

// record is note for a watched key. It must be called with mu held.
func (w *watches) record(k *watchedKey, p int) {
	k.latest++
	var entry int64
	if p >= 0 {
		entry = w.speculations[p].entry.Load()
	}
	switch {
	case entry == 0:
		k.committed = k.latest
	case k.pending != nil && k.pending.entry == entry:
		k.pending.number = k.latest
	default:
		s := &w.speculations[p]
		k.pending = &pendingChange{k, entry, k.latest}
		s.changes = append(s.changes, k.pending)
		s.dirty.Store(true)
	}
}

// BeginUncommitted assigns the following changes in partition p to an uncommitted entry. The first entry has position 1.
// Like EndUncommitted, it must not overlap with writes to the partition.
func (e *Engine) BeginUncommitted(p, position int) {
	e.watches.speculations[p].entry.Store(int64(position))
}

// EndUncommitted makes the changes of the first committed entries permanent for guards, and forgets the others.
func (e *Engine) EndUncommitted(p, committed int) {
	w := &e.watches
	s := &w.speculations[p]
	if s.entry.Store(0); !s.dirty.Load() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range s.changes {
		if c.key.pending = nil; c.entry <= int64(committed) {
			c.key.committed = max(c.key.committed, c.number)
		}
	}
	s.changes = nil
	s.dirty.Store(false)
}
