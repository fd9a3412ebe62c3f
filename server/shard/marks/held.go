package marks

import (
	"encoding/binary"
	"math"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// The mark of a deletion, or of a shortened TTL, is held without an expiry until all mirrors have confirmed it. The
// entry that logs their cursors releases it. If too many marks are held, the partition forgets further deletions,
// and its mirrors must sweep for them.

const (
	// releasedTTL is how long a released tombstone stops older changes that were already on their way.
	releasedTTL = 5 * 60 * 1000 // ms
	// maxHeldList limits the names in heldMarks.list, in bytes.
	maxHeldList = 4 << 20
)

// heldMarks counts the held marks of a partition. It is guarded by applyMu.
type heldMarks struct {
	// weight is replicated. It is exact after a release, and until the next one it may count marks that are gone.
	weight uint32

	// list has the database and key of each held mark, unless it is incomplete. A release then scans all marks.
	list       []byte
	incomplete bool
}

func (st *State) noteHeld(db int, key []byte) {
	h := &st.held
	h.weight += tombstoneWeight(key)

	limit := int64(maxHeldList)
	if memory := st.keys.MaxMemory(); memory > 0 {
		limit = min(limit, reserve.MirrorQueues.Of(memory)/int64(st.keys.Layout().Total()))
	}
	if h.incomplete || int64(len(h.list)+len(key)) > limit {
		h.list, h.incomplete = nil, true
		return
	}
	h.list = pack.AppendBytes(binary.AppendUvarint(h.list, uint64(db)), key)
}

// hold gives a key a held mark, and reports whether there was room for it. Held marks take three quarters of the limit
// on tombstones. Unless the change ends the key, it gets only half, so that deletions come first.
func (m marker) hold(key []byte, mark, was store.Mark, ends bool) bool {
	limit := decodeLimit(m.tombstoneLimit.Load()) / 4 * 3
	if !ends {
		limit = limit / 3 * 2
	}

	switch {
	case was.Held:
	case m.held.weight+tombstoneWeight(key) <= limit:
		m.noteHeld(m.db.Index(), key)
	case ends:
		m.forget(key, mark.Order, m.now)
		return false
	default:
		m.lost.Store(mark.Order)
		return false
	}

	mark.Outlives, mark.Held = ends, true
	m.db.SetMark(key, mark, 0)
	return true
}

// confirmed returns the order up to which all mirrors have the changes.
func (st *State) confirmed() uint64 {
	order := uint64(math.MaxUint64)
	for _, m := range st.mirrorList() {
		order = min(order, m.Cursor.Order)
	}
	return order
}

// release releases the marks that all mirrors have confirmed, and counts the others again.
func (m marker) release() {
	confirmed := m.confirmed()
	m.confirmForgotten(confirmed, m.now)
	if m.held.weight == 0 {
		return
	}

	defer m.db.Select(m.db.Index())
	m.db.Begin(m.now, true)
	before := m.held
	m.held = heldMarks{}
	m.keepsReleased = m.deletes.fits(m.now, before.weight, m.timedLimit())
	if before.incomplete {
		m.scanHeld(func(key []byte) { m.releaseMark(key, confirmed) })
		return
	}

	remaining := map[string]bool{} // a key is listed again if another cluster has replaced its mark in between
	for d := (pack.Reader{Rest: before.list}); d.More(); {
		entry := d.Rest
		m.db.Select(int(d.Uvarint()))
		key := d.Bytes()

		entry = entry[:len(entry)-len(d.Rest)]
		if !remaining[string(entry)] && !m.releaseMark(key, confirmed) {
			remaining[string(entry)] = true
		}
	}
}

// scanHeld visits the keys with held marks, with their database selected and no stripe locked.
func (m marker) scanHeld(visit func(key []byte)) {
	const step = 256
	ks := m.keys
	for db := range ks.Databases() + 1 { // the last one has the tags
		m.db.Select(db)
		for cursor, more := ks.CursorOf(m.p), true; more; more = cursor != 0 && ks.PartitionAt(ks.Layout().KindOf(m.p), cursor) == m.p {
			var keys []string
			cursor = m.db.ScanMarks(cursor, step, func(key []byte, mark store.Mark) {
				if mark.Held {
					keys = append(keys, string(key))
				}
			})
			for _, key := range keys {
				visit([]byte(key))
			}
		}
	}
}

// releaseMark releases the mark of a key if it is held and confirmed. It returns false if the mark stays held.
func (m marker) releaseMark(key []byte, confirmed uint64) bool {
	if m.db.Layout().Of(key) != m.p { // it has moved, with its mark
		return true
	}

	m.lock(key)
	defer m.unlock()
	mark, _ := m.db.Mark(key)
	if !mark.Held {
		return true
	}
	if mark.Order > confirmed {
		m.noteHeld(m.db.Index(), key)
		return false
	}

	mark.Held = false
	if m.db.Index() < m.db.Databases() {
		if v, found := m.db.Peek(key); found {
			mark.Outlives = false
			m.db.SetMark(key, mark, v.ExpireAt())
			return true
		}
	}

	// Whether a tombstone fits must not depend on the order of this loop, which differs between replicas.
	if m.keepsReleased {
		m.deletes.add(m.now, tombstoneWeight(key), releasedTTL)
		m.db.SetMark(key, mark, m.now+releasedTTL)
	} else {
		m.db.DropMark(key)
	}
	return true
}
