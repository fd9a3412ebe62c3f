package wal

import "github.com/hashicorp/raft"

// peekBytes covers the frame and the header of an entry.
const peekBytes = 128

// Peek returns the term and the type of an entry without reading its data. It verifies no checksum, so the
// caller must call GetLog before it applies the entry. If ok is false, only GetLog can tell: the entry is
// short, encrypted, missing or unreadable.
func (s *Store) Peek(index uint64) (term uint64, kind raft.LogType, ok bool) {
	p, found := s.placeOf(index)
	if !found || p.size <= 2*peekBytes || p.segment.cipher != nil {
		return 0, 0, false
	}
	b, err := p.segment.read(p.at, peekBytes)
	if err != nil {
		return 0, 0, false
	}
	r, err := decode(b[frameSize:])
	return r.entry.Term, r.entry.Type, err == nil && r.entry.Index == index
}
