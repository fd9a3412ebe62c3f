package store

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/server/value"
)

// ledgerMark is a Ledger as it was at one instant. The table of tags is not copied, for it has
// up to 512 KiB and every transaction begins with a mark: a place is kept before it changes.
type ledgerMark struct {
	l             *Ledger
	epoch, number uint64
	prefixes      []Prefix
	tags          *tagTables           // the Ledger's; nil: it had none
	old           map[value.Tag]uint64 // places of tags as they were, of those that have changed
}

// mark marks the Ledger. end must follow.
func (l *Ledger) mark() *ledgerMark {
	m := &ledgerMark{l: l, epoch: l.Epoch(), number: l.Number(), prefixes: l.Prefixes()}
	if t := l.tags.Load(); t != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		m.tags, l.marks = t, append(l.marks, m)
		l.marked.Store(true)
	}
	return m
}

func (m *ledgerMark) end() {
	if m.tags == nil {
		return
	}
	l := m.l
	l.mu.Lock()
	defer l.mu.Unlock()
	l.marks = slices.DeleteFunc(l.marks, func(other *ledgerMark) bool { return other == m })
	l.marked.Store(len(l.marks) > 0)
}

// placeOf returns the tag that stands for all those with the same place.
func (l *Ledger) placeOf(tag value.Tag) value.Tag {
	return (tag & value.Tag(l.places-1)).In(tag.Space())
}

// preserve keeps the place of a tag for the marks before it changes.
func (l *Ledger) preserve(tag value.Tag) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.marks {
		if m.old == nil {
			m.old = map[value.Tag]uint64{}
		}
		m.old[l.placeOf(tag)] = m.at(tag)
	}
}

// at is what the place of a tag held at the mark. Called with the Ledger's mu held.
func (m *ledgerMark) at(tag value.Tag) uint64 {
	if n, ok := m.old[m.l.placeOf(tag)]; ok {
		return n
	}
	return m.tags.since(tag)
}

// current tells whether no tag of a leased value had been invalidated at the mark.
func (m *ledgerMark) current(leased []byte) bool {
	if m.tags == nil {
		return true
	}
	m.l.mu.Lock()
	defer m.l.mu.Unlock()
	return value.EachTag(leased, func(tag value.Tag, born uint64) bool { return m.at(tag) <= born })
}

// table is a copy of a table at the mark.
func (m *ledgerMark) table(t tagTable) []uint64 {
	places := make([]uint64, len(t.places))
	for i := range places {
		places[i] = t.places[i].Load()
	}
	m.l.mu.Lock()
	defer m.l.mu.Unlock()
	// order: each has a place of its own
	for tag, n := range m.old {
		if tag.Space() == t.space {
			places[uint32(tag)] = n
		}
	}
	return places
}

func (m *ledgerMark) append(b []byte) []byte {
	version := prefixVersion(m.prefixes)
	b = append(b, version)
	b = binary.LittleEndian.AppendUint64(b, m.epoch)
	b = binary.LittleEndian.AppendUint64(b, m.number)
	b = appendPrefixes(b, m.prefixes, version)
	b = binary.AppendUvarint(b, uint64(m.l.places))
	if m.tags == nil {
		return b
	}

	last := ^value.Tag(0)
	for _, t := range *m.tags {
		for i, n := range m.table(t) {
			if at := value.Tag(i).In(t.space); n != 0 {
				b = binary.AppendUvarint(b, uint64(at-last))
				b = binary.AppendUvarint(b, n)
				last = at
			}
		}
	}
	return b
}

// markLedgers marks the Ledgers of what the snapshot reads. All its stripes are
// locked.
func (sn *Snapshot) markLedgers() {
	var last *ledgerMark
	for i := range sn.views {
		p := &sn.views[i]
		if last == nil || last.l != p.s.ledger.Load() {
			last = p.s.ledger.Load().mark()
			sn.ledgers = append(sn.ledgers, last)
		}
		p.ledger = last
	}
}

// EachLedger calls f for the states of the Ledgers at the mark, in the form of
// Ledger.Append. The snapshot must be open.
func (sn *Snapshot) EachLedger(f func(state []byte)) {
	for _, m := range sn.ledgers {
		f(m.append(nil))
	}
}
