package eviction

// A Sparer selects entries that [Adaptive] keeps although nobody reads them, such as locks.
// Its methods run inside calls to the policy, and must not call the policy.
type Sparer interface {
	// Spare reports whether to keep the entry that would be the next victim.
	Spare(slot uint32) (Spared, bool)

	// Limit returns the number of bytes that the spared entries may take.
	Limit() int64
}

// Spared describes an entry that a [Sparer] keeps.
type Spared struct {
	// Hash is the same as in [Entry].
	Hash uint64
	// Size is between 1 and MaxSparedSize bytes.
	Size uint32
	// Class is less than SpareClasses. Above the limit, the class with the most bytes loses
	// its oldest entry, so a flood of one class does not displace the others.
	Class uint8
}

// The limits of the fields of [Spared].
const (
	MaxSparedSize = 512
	SpareClasses  = 16
)

// A spared entry needs no extra memory, because its mark holds its class and its rounded size:
//
//	 7     4    3     2    0
//	| class | spared | size |
const (
	classShift = 4
	sizeUnit   = MaxSparedSize / (int64(countBits) + 1)
)

// A search pauses after spareWork moves. Sparing an entry counts as spareCost moves, because the Sparer reads it.
const spareWork, spareCost = 8192, 8

// spares holds the spared entries in one FIFO queue per class.
type spares struct {
	sparer  Sparer
	classes [SpareClasses]spareClass
	len     int
	bytes   int64
	limit   int64 // the last result of Sparer.Limit
	refused bool  // the Sparer has refused Adaptive.victim
	paused  bool  // the last search reached spareWork
}

type spareClass struct {
	queue
	bytes int64
}

func (s *spares) push(l *links, slot uint32, e Spared) mark {
	m := mark(e.Class)<<classShift | spared | mark(min(int64(e.Size-1)/sizeUnit, int64(countBits)))
	s.count(m, 1).push(l, slot)
	return m
}

func (s *spares) remove(l *links, slot uint32, m mark) {
	s.count(m, -1).remove(l, slot)
	s.paused = false
}

// count adds n entries with the mark m to the totals, and returns their class.
func (s *spares) count(m mark, n int) *spareClass {
	c, bytes := &s.classes[m>>classShift], int64(n)*int64(m&countBits+1)*sizeUnit
	c.bytes += bytes
	s.bytes += bytes
	s.len += n
	return c
}

func (s *spares) overLimit() bool { return s.bytes > s.limit }

func (s *spares) updateLimit() {
	if s.sparer != nil && s.len > 0 {
		s.limit = max(s.sparer.Limit(), 0)
	}
}

// victim returns the oldest entry of the largest class.
func (s *spares) victim() uint32 {
	most := &s.classes[0]
	for i := range s.classes {
		if c := &s.classes[i]; c.bytes > most.bytes {
			most = c
		}
	}
	return most.oldest
}

// SetSparer makes the policy offer each victim to s. With nil, no further entries are spared.
//
// A spared entry stays until it is removed, or until a hit returns it to the main queue. It is the victim
// only if the spared entries exceed their limit, if no other entry is left, or if one search has
// spared about a thousand entries. In the last two cases, Coldness makes other instances evict first.
func (p *Adaptive) SetSparer(s Sparer) { p.spares.sparer, p.spares.refused = s, false }

// IsSpared reports whether the entry in a slot is currently spared.
func (p *Adaptive) IsSpared(slot uint32) bool { return *p.marks.at(slot)&spared != 0 }

// spareVictim offers the victim of small and main to the Sparer. The policy learns from a spared
// entry as if it were evicted, so sparing does not change how the other entries are ranked.
func (p *Adaptive) spareVictim() bool {
	s, slot := &p.spares, p.victim
	if s.sparer == nil || s.refused {
		return false
	}
	e, ok := s.sparer.Spare(slot)
	if !ok {
		s.refused = true
		return false
	}
	p.Evict(slot, e.Hash)
	*p.marks.at(slot) = s.push(&p.links, slot, e)
	s.updateLimit()
	p.requeued += spareCost
	return true
}

// readmit moves a spared entry to main, like an evicted key that returns.
func (p *Adaptive) readmit(slot uint32, hash uint64) {
	p.unlink(slot)
	p.reconsider()
	p.turnover.add(p.clock.accessed, p.queued())
	p.demand.added(p.returned(hash), p.queued())
	p.reach.admitted(p.main.len)
	p.pushMain(slot, inMain)
}
