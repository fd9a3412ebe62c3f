package value

import "bytes"

// Consumer groups refer to entries: to those that they have still to read, and to those that are
// pending.

// Referenced tells whether a group refers to an entry, or would if there were one with the ID.
func (s *Stream) Referenced(id StreamID) bool {
	for g := range s.EachGroup {
		if g.refers(id) {
			return true
		}
	}
	return false
}

func (g *StreamGroup) refers(id StreamID) bool {
	if id.Compare(g.Last) > 0 {
		return true
	}
	_, pending := g.PendingEntry(id)
	return pending
}

// GroupsBut returns all groups but one. Unlike those of EachGroup they may change.
func (s *Stream) GroupsBut(name []byte) (groups []*StreamGroup) {
	for g := range s.EachGroup {
		if name == nil || string(g.name) != string(name) {
			g.name = bytes.Clone(g.name)
			groups = append(groups, g)
		}
	}
	return groups
}

// References returns the entries up to one that the stream has and that are pending of the group.
func (g *StreamGroup) References(to StreamID) (ids []StreamID) {
	for id := range g.EachPending(StreamID{}, nil) {
		if id.Compare(to) > 0 {
			break
		}
		if g.s.Has(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// TrimEnd returns the last entry that Trim would remove; false: it would remove none.
func (s *Stream) TrimEnd(trim *StreamTrim) (last StreamID, any bool) {
	t := openTree(s.it, 0)
	blocks, entries, _ := s.whole(&t, trim)
	if !trim.Approx && blocks < t.Len() {
		key, v := t.At(blocks)
		if _, n, last := trim.part(v, idOfKey(key), int64(s.fig.length)-entries); n > 0 {
			return last, true
		}
	}
	if blocks == 0 {
		return StreamID{}, false
	}
	key, v := t.At(blocks - 1)
	return block(v).last(idOfKey(key)), true
}

// TrimUnreferenced is Trim of entries to which no group refers. Later are those that went from
// behind one that stays; deep false: there are none, since they are not looked for.
func (s *Stream) TrimUnreferenced(trim *StreamTrim, deep bool) (removed int64, later []StreamID) {
	if _, any := s.TrimEnd(trim); !any {
		return 0, nil
	}
	head := *trim
	first, last := s.unreferenced()
	head.Below = first
	if removed = s.Trim(&head); !deep {
		return removed, nil
	}
	if later = s.behind(last, trim, removed); len(later) == 0 {
		return removed, nil
	}
	// Trimming is no deletion: groups count as if what went had been the head. But 0-0 cannot be
	// told to others (XSETID), and 0-1 means the same.
	deleted := s.fig.maxDeleted
	for _, id := range later {
		s.Delete(id)
	}
	if s.fig.maxDeleted = deleted; deleted == (StreamID{}) {
		s.fig.maxDeleted = StreamID{0, 1}
	}
	s.save()
	return removed + int64(len(later)), later
}

// unreferenced returns bounds: a group refers to first and to all behind last, and none to what is
// before first.
func (s *Stream) unreferenced() (first, last StreamID) {
	first, last = MaxStreamID, MaxStreamID
	for g := range s.EachGroup {
		if g.Last.Compare(last) < 0 {
			last = g.Last
		}
		if id, _, ok := g.NextPending(StreamID{}); ok && id.Compare(first) < 0 {
			first = id
		}
	}
	if next, ok := last.Next(); ok && next.Compare(first) < 0 {
		first = next
	}
	return first, last
}

// behind returns what TrimUnreferenced takes beside removed others; groups refer to all behind last.
func (s *Stream) behind(last StreamID, trim *StreamTrim, removed int64) (ids []StreamID) {
	t := openTree(s.it, 0)
	var e StreamEntry
	c := t.SeekAt(0)
	for ; c.Valid(); c.Next() {
		b, base := block(c.Value()), idOfKey(c.Key())
		left := int64(s.fig.length) - int64(len(ids))
		if n := int64(b.count()); trim.Approx && (!trim.takes(b, base, left-n) || trim.Limit > 0 && removed+int64(len(ids))+n > trim.Limit) {
			return ids
		}
		for rest := b.entries(); len(rest) > 0; {
			rest = e.read(b, base, rest)
			switch {
			case e.ID.Compare(last) > 0, trim.ByID && e.ID.Compare(trim.MinID) >= 0, !trim.ByID && left <= trim.MaxLen:
				return ids
			}
			if !s.Referenced(e.ID) {
				ids = append(ids, e.ID)
				left--
			}
		}
	}
	return ids
}

// Begun tells whether the last block was begun by the last entry.
func (s *Stream) Begun() bool {
	t := openTree(s.it, 0)
	if t.Len() == 0 {
		return false
	}
	_, v := t.At(t.Len() - 1)
	return block(v).count() == 1
}
