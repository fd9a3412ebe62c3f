package store

import "github.com/cachedserver/cached/eviction"

// tieredPolicy evicts collections without a TTL only when it has no cached value left, so that a value never outlives
// the tag set that would invalidate it. Each tier has its own adaptive policy, so a cache of hashes is ranked as well
// as a cache of strings.
type tieredPolicy struct {
	*eviction.Adaptive // the cached values

	last      *eviction.Adaptive // the collections; nil until there is one
	inLast    []uint64           // a bit for each slot
	instances int
	owner     *sparer // finds the entry in a slot
}

// The coldness of the last tier is scaled into the range from lastTier to firstTier, below that of any cached value.
const (
	lastTier  = 1 << 60
	firstTier = 2 * lastTier
)

func isLastTier(cold uint64) bool     { return cold >= lastTier && cold < firstTier }
func toLastTier(cold uint64) uint64   { return lastTier | cold>>4 }
func fromLastTier(cold uint64) uint64 { return cold << 4 }

// adaptiveOf returns the adaptive policy that ranks the cached values of p, or nil.
func adaptiveOf(p eviction.Policy) *eviction.Adaptive {
	if t, ok := p.(*tieredPolicy); ok {
		return t.Adaptive
	}
	a, _ := p.(*eviction.Adaptive)
	return a
}

// tierOf returns the tier that holds a slot.
func (t *tieredPolicy) tierOf(slot uint32) *eviction.Adaptive {
	if w := int(slot / 64); w < len(t.inLast) && t.inLast[w]>>(slot%64)&1 != 0 {
		return t.last
	}
	return t.Adaptive
}

// next returns the tier of the next victim.
func (t *tieredPolicy) next() *eviction.Adaptive {
	if t.last != nil && t.Adaptive.Len() == 0 {
		return t.last
	}
	return t.Adaptive
}

// Add puts an entry into its tier.
func (t *tieredPolicy) Add(slot uint32, e eviction.Entry) {
	w, bit := int(slot/64), uint64(1)<<(slot%64)
	if !t.owner.entryOf(slot).isValue() {
		if t.last == nil {
			t.last = (&scheme{kind: eviction.Default}).policy(t.instances).(*eviction.Adaptive)
		}
		for w >= len(t.inLast) {
			t.inLast = append(t.inLast, 0)
		}
		t.inLast[w] |= bit
	} else if w < len(t.inLast) {
		t.inLast[w] &^= bit
	}
	t.tierOf(slot).Add(slot, e)
}

// Update moves an entry to the other tier if its type or TTL requires that.
func (t *tieredPolicy) Update(slot uint32, e eviction.Entry) {
	tier := t.tierOf(slot)
	if t.owner.entryOf(slot).isValue() == (tier == t.Adaptive) {
		tier.Update(slot, e)
		return
	}
	tier.Remove(slot)
	t.Add(slot, e)
}

func (t *tieredPolicy) Hit(slot uint32, hash, tick uint64) { t.tierOf(slot).Hit(slot, hash, tick) }
func (t *tieredPolicy) Remove(slot uint32)                 { t.tierOf(slot).Remove(slot) }
func (t *tieredPolicy) Evict(slot uint32, hash uint64)     { t.tierOf(slot).Evict(slot, hash) }
func (t *tieredPolicy) Frequency(slot uint32) uint8        { return t.tierOf(slot).Frequency(slot) }
func (t *tieredPolicy) Victim() (slot uint32, ok bool)     { return t.next().Victim() }
func (t *tieredPolicy) Advance(tick uint64)                { t.next().Advance(tick) }
func (t *tieredPolicy) Turnover() uint64                   { return t.next().Turnover() }

// Coldness ranks every cached value, even a spared one, above every collection.
func (t *tieredPolicy) Coldness() uint64 {
	switch tier := t.next(); {
	case tier.Len() == 0:
		return 0
	case tier == t.last:
		return toLastTier(tier.Coldness())
	default:
		return tier.Coldness() | firstTier // a forecast has this bit already
	}
}

// Each yields the cached values, and then the collections.
func (t *tieredPolicy) Each(yield func(slot uint32) bool) {
	more := true
	t.Adaptive.Each(func(slot uint32) bool {
		more = yield(slot)
		return more
	})
	if more && t.last != nil {
		t.last.Each(yield)
	}
}

func (t *tieredPolicy) Len() int {
	if t.last == nil {
		return t.Adaptive.Len()
	}
	return t.Adaptive.Len() + t.last.Len()
}

func (t *tieredPolicy) Bytes() int {
	if t.last == nil {
		return t.Adaptive.Bytes()
	}
	return t.Adaptive.Bytes() + t.last.Bytes() + 8*cap(t.inLast)
}
