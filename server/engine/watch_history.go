package engine

import (
	"cmp"
	"math"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/reserve"
)

// Only the leader that took a guard tracks it. To decide the guard after that leader has crashed, every replica keeps
// the hashes of the keys that it changed last. A guard carries the position in the log at which it was taken, so its
// key is unchanged if the history reaches back to that position and has no later change of the key.
//
// A position is the index of the last applied entry plus one. A leader makes changes before it knows their index, and
// records them at its current position. That is never below the position of an earlier guard. The history can thus
// report a change that was rolled back, but cannot miss one.

const (
	// changeSize is the memory of a change.
	changeSize = 16
	// assumedMemory sizes the histories of a node without maxmemory.
	assumedMemory = 256 << 20
)

type change struct{ hash, position uint64 }

// changeHistory holds the latest changes of one partition.
type changeHistory struct {
	mu       sync.Mutex // taken after stripes; no other lock is taken while it is held
	position uint64     // 0 from a reset until the next entry
	from     uint64     // every change at this position or a later one is in ring
	ring     []change   // allocated at the first change; ordered by position, starting at next
	next     int
	ages     changeAges

	_ [64]byte // partitions are applied in parallel
}

func hashChange(db int, key []byte) uint64 { return xxhash.Sum64(key) + uint64(db) }

// add must be called with mu held.
func (h *changeHistory) add(c change) {
	if oldest := h.ring[h.next]; oldest.position >= h.from {
		h.from = oldest.position + 1
	}
	h.ring[h.next] = c
	h.ages.count++
	if h.next++; h.next == len(h.ring) {
		h.next = 0
	}
}

// newest returns the change that precedes the latest by age. It must be called with mu held.
func (h *changeHistory) newest(age int) change {
	i := h.next - 1 - age
	if i < 0 {
		i += len(h.ring)
	}
	return h.ring[i]
}

// forget records a change that may concern any key.
func (h *changeHistory) forget() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.from = max(h.from, h.position+1)
	h.ages.anyKey = true
}

// reset empties the history of a partition whose data is replaced.
func (h *changeHistory) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.position, h.from, h.ring, h.next = 0, math.MaxUint64, nil, 0
	h.ages = changeAges{}
}

// check reports whether a key of guards has changed since its guard was taken, or else whether that is unknown.
func (h *changeHistory) check(guards []*Guard) (changed, unknown bool) {
	since, earliest := make(map[uint64]uint64, len(guards)), uint64(math.MaxUint64)
	for _, g := range guards {
		if g.Position == 0 {
			return false, true
		}
		hash := hashChange(g.DB, g.Key)
		since[hash] = min(g.Position, cmp.Or(since[hash], g.Position))
		earliest = min(earliest, g.Position)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	for age := range h.ring {
		c := h.newest(age)
		if c.position < earliest {
			break
		}
		if position, watched := since[c.hash]; watched && c.position >= position {
			return true, false
		}
	}
	return false, earliest < h.from
}

// newRing returns the ring for a partition of the current layout.
func (e *Engine) newRing() []change {
	bytes := reserve.WatchHistory.Of(cmp.Or(e.ks.MaxMemory(), assumedMemory))
	return make([]change, bytes/changeSize/int64(max(e.ks.Layout().Total(), 1)))
}

// NoteChange implements command.ChangeHistory.
func (e *Engine) NoteChange(p, db int, key []byte) {
	h := &e.watches.histories[p]
	if key == nil {
		h.forget()
		return
	}

	hash := hashChange(db, key)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ring == nil {
		h.ring = e.newRing()
	}
	h.add(change{hash, h.position})
}

// Applied records that partition p has all changes of the log up to index.
func (e *Engine) Applied(p int, index uint64) {
	h := &e.watches.histories[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.position == 0 {
		h.from = index + 1
	}
	h.position = index + 1
}

// Position returns the value for Guard.Position in partition p.
func (e *Engine) Position(p int) uint64 {
	h := &e.watches.histories[p]
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.position
}

// splitHistory gives every partition of l the position of the first, and as many of its changes as fit.
func (e *Engine) splitHistory(l layout.Layout) {
	parent := &e.watches.histories[l.First()]
	parent.mu.Lock()
	was := changeHistory{position: parent.position, from: parent.from, ring: parent.ring, next: parent.next}
	parent.mu.Unlock()

	for p := l.First(); p < l.First()+l.MaxCount(); p++ {
		h := &e.watches.histories[p]
		h.mu.Lock()
		h.position, h.from, h.ring, h.next = was.position, was.from, nil, 0
		if was.ring != nil && l.Has(p) {
			h.ring = e.newRing()
			// The change that does not fit is added too, so that its loss raises from.
			for age := min(len(was.ring)-1, len(h.ring)); age >= 0; age-- {
				h.add(was.newest(age))
			}
		}
		h.ages = changeAges{}
		h.mu.Unlock()
	}
}
