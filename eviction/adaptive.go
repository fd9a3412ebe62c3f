package eviction

import "github.com/cachedserver/cached/internal/prefetch"

// Adaptive is S3-FIFO [1] that learns from its own mistakes.
//
//	      new                 hit in small, returned from a ghost,
//	       |                  or gambled on
//	       v                                 |
//	+-------------+   tail was hit    +------v----------------------+
//	|    small    | ----------------> |            main             | <-+
//	+-------------+                   +-----------------------------+   | tail has
//	       | tail was not hit                | tail has no count left   | count left
//	       v                                 v                      ----+
//	early ghost (1/2)                 late ghost (1/4)
//
// New entries queue in small. A hit only counts up a few bits of the entry, so
// it costs next to nothing. What reaches small's tail without a hit leaves:
// most keys of most traffic are never asked for again, and go after a short
// stay. What was hit moves to main, whose tail goes round again as long as it
// has count left, losing one a lap. Ghosts remember who left.
//
// The size of small follows the ghosts, by ARC's rule [2]: a key that returns
// from the early ghost should have been given longer to prove itself, and
// small grows; one that returns from the late ghost was pushed out of main,
// and small shrinks. Both were wrongly thrown out and come back to main.
//
// Now and then an entry without hits is let into main all the same: a gamble.
// How often, and how high an entry's count may rise, it learns too: see lessons.
// Without gambles the hit ratio of zipf-loop at 25 % is 11 points lower.
//
// Three rules keep the policy close to LRU when the traffic changes:
//
//   - The size of small is a share of the entries, not a number of them, which
//     would be stale when values grow or the cache shrinks.
//   - An entry that is in use in main does not start its next lap before the
//     older entries of small have left. Otherwise a few large values in small
//     would make main's laps so short that a hot set is evicted between two reads.
//   - The early ghost remembers more keys while none return: see reach.
//
// Locks are never read, so they would be the first victims. A cache can keep them with a [Sparer].
//
// Queues are compared in entries, not in bytes: bytes gained 0.9 points on one trace,
// 0.2 on another and nothing elsewhere, for at least a byte a slot. Remembering popular
// keys that expired gained at most 0.05 points.
//
// Every call is O(1): the number of entries that Victim moves is bounded. 8.5
// bytes a slot: 6 for the links, 1 for the mark below, 1.5 for the ghosts. An
// extended ghost adds 1.5 bytes for each entry that LRU would hold.
//
// [1] J. Yang et al., FIFO queues are all you need for cache eviction, SOSP 2023.
// [2] N. Megiddo, D. Modha, ARC: a self-tuning, low overhead replacement cache,
// FAST 2003.
type Adaptive struct {
	links       links
	marks       column[mark]
	small, main queue
	early, late ghost
	turnover    turnover

	lessons lessons
	reach   reach
	spares  spares

	arrivals uint64   // additions to small that did not replace a deleted entry; the clock of laps
	laps     turnover // dates the pushes to main

	share  float64 // of the entries that small should hold
	victim uint32  // of small and main, or none

	clock    clock
	lapTicks turnover // like laps, in ticks
	demand   demand

	requeued uint64
}

// mark is what adaptive knows of an entry beside its place.
type mark uint8

const (
	countBits mark = 0x07
	inMain    mark = 0x80
	gambled   mark = 0x40 // came to main unhit, and still is
	idle      mark = 0x20 // ended a lap unhit with count left, and still is unhit
	hitOnLap  mark = 0x10 // was hit since it entered its queue
	spared    mark = 0x08 // is in spares; the other bits then have another meaning
)

const (
	smallest, largest = 0.01, 0.9 // small's share
	initialShare      = 0.3
	lateShare         = 0.25 // keys in the late ghost, per entry
	patience          = 256  // entries of a queue that one Victim may move
)

// NewAdaptive returns an empty Adaptive.
func NewAdaptive() *Adaptive { return newAdaptive(1) }

func newAdaptive(instances int) *Adaptive {
	p := &Adaptive{
		small: newQueue(), main: newQueue(), victim: none,
		share: initialShare, lessons: newLessons(instances),
	}
	for i := range p.spares.classes {
		p.spares.classes[i].queue = newQueue()
	}
	return p
}

// Add puts a new entry into small, or into main if a ghost knows it or it is restored.
func (p *Adaptive) Add(slot uint32, e Entry) {
	p.links.reach(slot)
	p.marks.reach(slot)
	p.clock.access(e.Tick)
	p.reconsider()
	p.reach.added(e.Size, p.queued())
	replaces := p.turnover.vacant > 0
	p.turnover.add(p.clock.accessed, p.queued())
	returned := p.returned(e.Hash)
	p.demand.added(returned, p.queued())
	if e.Restored && p.arrivals == 0 {
		p.share = smallest // the initial share would be taken from main
	}
	if returned || e.Restored {
		p.reach.admitted(p.main.len)
		p.pushMain(slot, inMain)
		return
	}
	if !replaces {
		p.arrivals++
	}
	*p.marks.at(slot) = 0
	p.small.push(&p.links, slot)
}

// pushMain starts a lap for a slot that is in no queue.
func (p *Adaptive) pushMain(slot uint32, m mark) {
	*p.marks.at(slot) = m
	p.laps.renew(p.arrivals+1, p.main.len) // a tick of 0 would mean that there is no clock
	p.lapTicks.renew(p.clock.accessed, p.main.len)
	p.main.push(&p.links, slot)
}

// lapLength returns the number of arrivals since main's tail was pushed.
func (p *Adaptive) lapLength() uint64 { return p.arrivals + 1 - ^p.laps.coldness(p.main.len) }

// returned asks the ghosts for hash and lets small's size follow.
func (p *Adaptive) returned(hash uint64) bool {
	early, late := float64(p.early.len()), float64(p.late.len())
	var entries float64
	switch {
	case p.early.take(hash):
		entries = max(1, late/early)
	case p.late.take(hash):
		entries = -max(1, early/late)
	default:
		return false
	}
	p.share = min(max(p.share+entries/float64(p.queued()+1), smallest), largest)
	p.reach.returned(entries < 0, p.queued())
	return true
}

// Hit counts, and learns if the entry was on trial.
func (p *Adaptive) Hit(slot uint32, hash, tick uint64) {
	p.clock.access(tick)
	at := p.marks.at(slot)
	m := *at
	if m&(gambled|idle|spared) != 0 {
		if m&spared != 0 {
			p.readmit(slot, hash)
			return
		}
		p.lessons.proved(m)
		m &^= gambled | idle
	}
	m |= hitOnLap
	if m&countBits < p.lessons.highestCount() {
		m++
	}
	if m != *at {
		*at = m
	}
	if slot == p.victim {
		p.victim = none
	}
}

// Prefetch starts loading the memory that Hit needs for a slot. The slot need not be in use.
func (p *Adaptive) Prefetch(slot uint32) {
	if int(slot>>chunkBits) < len(p.marks.chunks) {
		prefetch.Line(p.marks.at(slot))
	}
}

// Update is a use as any other.
func (p *Adaptive) Update(slot uint32, e Entry) { p.Hit(slot, e.Hash, e.Tick) }

// Remove takes the entry out of its queue. Nothing is learnt from it.
func (p *Adaptive) Remove(slot uint32) {
	p.unlink(slot)
	p.turnover.remove(p.queued())
}

func (p *Adaptive) unlink(slot uint32) {
	if m := *p.marks.at(slot); m&spared != 0 {
		p.spares.remove(&p.links, slot, m)
		return
	}
	p.queueOf(slot).remove(&p.links, slot)
	if slot == p.victim {
		p.victim = none
	}
}

func (p *Adaptive) queueOf(slot uint32) *queue {
	if *p.marks.at(slot)&inMain != 0 {
		return &p.main
	}
	return &p.small
}

// Victim is small's tail if small is over its size or main's lap is too short, else
// main's, after those that deserve to stay have been moved out of the way. See also SetSparer.
func (p *Adaptive) Victim() (slot uint32, ok bool) {
	if p.Len() == 0 {
		return none, false
	}
	s := &p.spares
	for start := p.requeued; ; s.paused = p.requeued-start >= spareWork {
		if p.victim == none && p.queued() > 0 {
			p.victim, s.refused = p.choose(), false
		}
		if p.victim == none || s.overLimit() || s.paused {
			return s.victim(), true
		}
		if !p.spareVictim() {
			return p.victim, true
		}
	}
}

// Requeued returns the total number of entries that searches for a victim have moved. One search can move
// hundreds, so a caller that takes many victims under a lock can use this count to limit its work.
func (p *Adaptive) Requeued() uint64 { return p.requeued }

func (p *Adaptive) choose() uint32 {
	for promoted, lapped := 0, 0; ; p.requeued++ {
		switch {
		case promoted < patience && p.smallIsNext():
			if !p.promote(promoted) {
				return p.small.oldest
			}
			promoted++
		case lapped < patience && p.recycle(lapped):
			lapped++
		default:
			return p.main.oldest
		}
	}
}

// smallIsNext reports whether the search for a victim continues at small's tail.
func (p *Adaptive) smallIsNext() bool {
	switch {
	case p.main.len == 0:
		return true
	case p.small.len <= 1:
		return false
	case float64(p.small.len) > p.share*float64(p.queued()):
		return true
	}
	inUse := *p.marks.at(p.main.oldest)&(hitOnLap|idle) != 0
	return inUse && p.lapLength() < uint64(p.small.len)
}

// promote moves small's tail to main if it was hit or wins a gamble. It returns false if the tail is the victim.
func (p *Adaptive) promote(moved int) bool {
	tail, m := p.small.oldest, inMain
	if *p.marks.at(tail)&countBits == 0 {
		if !p.lessons.gamble() {
			return false
		}
		m |= gambled
	}
	p.small.remove(&p.links, tail)
	p.reach.admitted(p.main.len)
	p.pushMain(tail, m)
	p.noteKept(moved)
	return true
}

// recycle starts another lap for main's tail if it has count left. It returns false if the tail is the victim.
func (p *Adaptive) recycle(moved int) bool {
	tail := p.main.oldest
	m := *p.marks.at(tail)
	if m&countBits == 0 {
		return false
	}
	if m&hitOnLap != 0 {
		p.noteKept(moved)
	} else {
		p.lessons.failed(m & idle)
		m |= idle
	}
	count := min(m&countBits, p.lessons.highestCount()) - 1
	p.main.remove(&p.links, tail)
	p.pushMain(tail, m&^(hitOnLap|countBits)|count)
	return true
}

// Evict takes the entry out and remembers it in the ghost of its queue.
func (p *Adaptive) Evict(slot uint32, hash uint64) {
	n, m := p.queued(), *p.marks.at(slot)
	p.unlink(slot)
	if m&spared != 0 {
		return // a ghost got the key when it was spared
	}
	if m&inMain == 0 {
		p.early.put(hash, p.reach.evicted(p.main.len, n))
		return
	}
	p.lessons.failed(m)
	p.late.put(hash, int(lateShare*float64(n)))
}

// Coldness grows with the time that the victim is expected to stay unused. The forecast follows from
// how often earlier victims returned. For a victim that was used, it is limited by the victim's own
// idle time, so an instance that is only read keeps its entries.
// Without ticks it is the number of entries, which keeps instances equally full.
func (p *Adaptive) Coldness() uint64 {
	if p.Len() == 0 || p.clock.accessed == 0 {
		return uint64(p.Len())
	}
	if slot, _ := p.Victim(); slot != p.victim && !p.spares.overLimit() {
		return uint64(p.Len()) // less than any forecast
	}
	if p.victim == none {
		return p.Turnover()
	}
	wait := p.demand.wait(p.clock.age(&p.turnover, p.queued()))
	switch m := *p.marks.at(p.victim); {
	case m&hitOnLap != 0: // the search ran out of patience
		wait = min(wait, idleFactor*p.clock.since(p.clock.accessed))
	case m&(inMain|gambled) == inMain:
		wait = min(wait, idleFactor*p.clock.age(&p.lapTicks, p.main.len))
	}
	return p.clock.coldness(wait)
}

// Advance implements [Forecaster].
func (p *Adaptive) Advance(tick uint64) {
	p.clock.advanced = tick
	p.spares.paused = false
	p.spares.updateLimit()
	p.reconsider()
}

// Turnover implements [Forecaster].
func (p *Adaptive) Turnover() uint64 { return p.turnover.coldness(p.Len()) }

// reconsider withdraws a victim in main if the search can continue, because a warm victim would shield colder entries.
func (p *Adaptive) reconsider() {
	if p.victim != none && p.victim == p.main.oldest && (p.Frequency(p.victim) > 0 || p.smallIsNext()) {
		p.victim = none
	}
}

const (
	usualSearch = 32 // entries that are moved to find a victim
	idleFactor  = 4  // the time that a victim in main is expected to stay idle, in laps
)

// noteKept counts an entry that stays because it was hit, once the search for
// a victim has moved unusually many or small has no victim to offer.
func (p *Adaptive) noteKept(moved int) {
	if moved >= usualSearch || p.small.len <= 1 {
		p.turnover.renew(p.clock.accessed, p.queued())
	}
}

// NeedsTick is false: rough ticks are enough.
func (p *Adaptive) NeedsTick() bool { return false }

// Each yields small's entries, then main's, then the spared ones, from the tails on.
func (p *Adaptive) Each(yield func(slot uint32) bool) {
	more := p.small.each(&p.links, yield) && p.main.each(&p.links, yield)
	for i := range p.spares.classes {
		more = more && p.spares.classes[i].each(&p.links, yield)
	}
}

// Frequency is the entry's count of hits, up to 7, less the laps it made.
func (p *Adaptive) Frequency(slot uint32) uint8 {
	if p.IsSpared(slot) {
		return 0
	}
	return uint8(*p.marks.at(slot) & countBits)
}

// Len is the number of entries.
func (p *Adaptive) Len() int { return p.queued() + p.spares.len }

// queued returns the number of entries that are not spared.
func (p *Adaptive) queued() int { return p.small.len + p.main.len }

// Bytes is the memory held for metadata and ghosts.
func (p *Adaptive) Bytes() int {
	return p.links.bytes() + p.marks.bytes() + p.early.bytes() + p.late.bytes() + p.turnover.bytes() +
		p.laps.bytes() + p.lapTicks.bytes()
}
