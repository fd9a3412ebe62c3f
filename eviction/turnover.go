package eviction

import "math/bits"

// A turnover tells when the oldest of the last Len additions came: the time
// in which a part of a cache renews itself. Parts that renew themselves slowly
// hold colder entries, whatever order they keep within. It costs 1 KiB.
//
// Additions are numbered. The tick of each step-th one is kept in a ring that
// always reaches back over Len additions; between marks it is interpolated.
//
// An addition that replaces a deleted entry is not counted, because it brings
// no other entry closer to eviction. Otherwise short-lived keys, such as locks,
// would protect the cold entries of their part indefinitely.
type turnover struct {
	vacant int // deleted entries that no addition has replaced yet
	adds   uint64
	shift  uint // step = 1 << shift
	newest uint64
	ticks  [128]uint64
}

// add notes the tick of an addition to a part of n entries.
func (t *turnover) add(tick uint64, n int) {
	if t.vacant > 0 {
		t.vacant--
		return
	}
	t.renew(tick, n)
}

// remove records a deletion that leaves n entries. The vacancies are limited so
// that entries added after a mass deletion do not inherit the old entries' age.
func (t *turnover) remove(n int) { t.vacant = min(t.vacant+1, n/8) }

// renew records that one of n entries starts a new stay in the cache.
func (t *turnover) renew(tick uint64, n int) {
	if n>>t.shift > len(t.ticks)-4 {
		t.widen()
	}
	if t.adds%(1<<t.shift) == 0 {
		t.ticks[t.adds>>t.shift%uint64(len(t.ticks))] = tick
	}
	t.adds++
	t.newest = tick
}

func (t *turnover) bytes() int { return 8 * len(t.ticks) }

// widen doubles the step, and so the reach of the ring. The marks that were out of reach get the oldest
// known tick, because a later call rounds down to them.
func (t *turnover) widen() {
	const marks = uint64(len(t.ticks))
	last, kept := t.adds>>t.shift, t.ticks
	oldest := last - min(last, marks-1)
	t.shift++
	for back := range min(last/2+1, marks) {
		m := last/2 - back
		t.ticks[m%marks] = kept[max(2*m, oldest)%marks]
	}
}

// coldness is larger the earlier the n-th last addition was. Without ticks it
// is the number of entries, which keeps the parts equally full.
func (t *turnover) coldness(n int) uint64 {
	if n == 0 {
		return 0
	}
	if t.newest == 0 {
		return uint64(n)
	}
	return ^t.tickOf(n)
}

// tickOf returns the tick of the n-th last addition, or of the oldest one that the ring reaches.
func (t *turnover) tickOf(n int) uint64 {
	reach := uint64(len(t.ticks)-1) << t.shift
	back := t.adds - min(uint64(n), t.adds, reach)
	i := back >> t.shift
	from, to, span := t.ticks[i%uint64(len(t.ticks))], t.newest, t.adds-1-i<<t.shift
	if next := i + 1; next<<t.shift < t.adds {
		to, span = t.ticks[next%uint64(len(t.ticks))], 1<<t.shift
	}
	if span > 0 && to > from { // restored entries arrive in any order
		from = interpolate(from, to, back-i<<t.shift, span)
	}
	return from
}

// interpolate returns the tick that lies part/whole of the way between two ticks.
func interpolate(from, to, part, whole uint64) uint64 {
	high, low := bits.Mul64(to-from, min(part, whole)) // ticks may be times, and far apart
	offset, _ := bits.Div64(high, low, whole)
	return from + offset
}
