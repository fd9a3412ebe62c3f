package eviction

// queue is a list of slots from oldest to newest; a slot can leave from
// anywhere. Everything is O(1).
type queue struct {
	oldest, newest uint32
	len            int
}

func newQueue() queue { return queue{oldest: none, newest: none} }

// push makes slot, which is in no queue, the newest.
func (q *queue) push(l *links, slot uint32) {
	before := q.newest
	k := l.low.at(slot)
	k.set(older, before)
	k.set(newer, none)
	if before == none {
		q.oldest = slot
	} else {
		l.low.at(before).set(newer, slot)
	}
	if l.high != nil || slot >= firstHighSlot {
		l.joinHigh(before, slot)
		l.joinHigh(slot, none)
	}
	q.newest = slot
	q.len++
}

func (q *queue) remove(l *links, slot uint32) {
	k := l.low.at(slot)
	before, after := k.get(older), k.get(newer)
	if l.high != nil {
		before, after = before+l.getHigh(slot, older), after+l.getHigh(slot, newer)
		l.joinHigh(before, after)
	}
	if before == none {
		q.oldest = after
	} else {
		l.low.at(before).set(newer, after)
	}
	if after == none {
		q.newest = before
	} else {
		l.low.at(after).set(older, before)
	}
	q.len--
}

// each yields from the oldest on and reports whether it came to the end.
func (q *queue) each(l *links, yield func(slot uint32) bool) bool {
	for s := q.oldest; s != none; {
		next := l.low.at(s).get(newer) + l.getHigh(s, newer)
		if !yield(s) {
			return false
		}
		s = next
	}
	return true
}
