package store

import "github.com/cachedserver/cached/eviction"

// prefixPolicy is the policy of a prefix in a stripe: an instance that knows few of the stripe's
// entries. Policies keep columns as long as their highest slot, and handles may be
// any, so this one numbers its entries itself, densely:
//
//	stripe.slots           handle -> slot   of all prefixes, 4 B a handle; an entry is known to one at most
//	prefixPolicy.handles   slot -> handle   4 B an entry
//
// A cache database holds most of a stripe's entries, so those 8 B per key would only waste memory. If the
// node's policy is noeviction, the first database rule that evicts therefore uses handles as slots.
type prefixPolicy struct {
	policy  eviction.Policy
	counts  eviction.Counter // policy, if it keeps frequencies
	slots   *slots           // the stripe's; nil if handles are slots
	handles []uint32
	free    []uint32 // slots that were given back
}

var _ eviction.Policy = (*prefixPolicy)(nil)

func newPrefixPolicy(p eviction.Policy, at *slots) *prefixPolicy {
	counts, _ := p.(eviction.Counter)
	return &prefixPolicy{policy: p, counts: counts, slots: at}
}

func (pp *prefixPolicy) slotOf(handle uint32) uint32 {
	if pp.slots == nil {
		return handle
	}
	return pp.slots.of(handle)
}

func (pp *prefixPolicy) handleOf(slot uint32) uint32 {
	if pp.slots == nil {
		return slot
	}
	return pp.handles[slot]
}

func (pp *prefixPolicy) release(slot uint32) {
	if pp.slots != nil {
		pp.free = append(pp.free, slot)
	}
}

// Add gives an entry a slot.
func (pp *prefixPolicy) Add(handle uint32, e eviction.Entry) {
	if pp.slots == nil {
		pp.policy.Add(handle, e)
		return
	}

	slot := uint32(len(pp.handles))
	if n := len(pp.free); n > 0 {
		slot, pp.free = pp.free[n-1], pp.free[:n-1]
		pp.handles[slot] = handle
	} else {
		pp.handles = append(pp.handles, handle)
	}
	pp.slots.set(handle, slot)
	pp.policy.Add(slot, e)
}

// Hit tells of an access.
func (pp *prefixPolicy) Hit(handle uint32, hash, tick uint64) {
	pp.policy.Hit(pp.slotOf(handle), hash, tick)
}

// Update tells of a write.
func (pp *prefixPolicy) Update(handle uint32, e eviction.Entry) {
	pp.policy.Update(pp.slotOf(handle), e)
}

// Remove takes an entry away.
func (pp *prefixPolicy) Remove(handle uint32) {
	slot := pp.slotOf(handle)
	pp.policy.Remove(slot)
	pp.release(slot)
}

// Victim names the entry that should go next.
func (pp *prefixPolicy) Victim() (handle uint32, ok bool) {
	slot, ok := pp.policy.Victim()
	if !ok {
		return 0, false
	}
	return pp.handleOf(slot), true
}

// Evict tells that the victim is gone.
func (pp *prefixPolicy) Evict(handle uint32, hash uint64) {
	slot := pp.slotOf(handle)
	pp.policy.Evict(slot, hash)
	pp.release(slot)
}

// Coldness is that of the victim.
func (pp *prefixPolicy) Coldness() uint64 { return pp.policy.Coldness() }

// NeedsTick is the policy's.
func (pp *prefixPolicy) NeedsTick() bool { return pp.policy.NeedsTick() }

// Each yields the entries, coldest first.
func (pp *prefixPolicy) Each(yield func(handle uint32) bool) {
	pp.policy.Each(func(slot uint32) bool { return yield(pp.handleOf(slot)) })
}

// Len is how many entries there are.
func (pp *prefixPolicy) Len() int { return pp.policy.Len() }

// Bytes is what the policy takes, without the stripe's slots.
func (pp *prefixPolicy) Bytes() int { return pp.policy.Bytes() + 4*(cap(pp.handles)+cap(pp.free)) }

// slots are those of a stripe's entries in the policies of their prefixes, by handle.
type slots struct{ pages []*slotPage }

type slotPage [pageHandles]uint32

const pageHandles = 1 << 12

func (p *slots) of(handle uint32) uint32 { return p.pages[handle/pageHandles][handle%pageHandles] }

func (p *slots) set(handle, slot uint32) {
	for int(handle/pageHandles) >= len(p.pages) {
		p.pages = append(p.pages, nil)
	}
	page := &p.pages[handle/pageHandles]
	if *page == nil {
		*page = new(slotPage)
	}
	(*page)[handle%pageHandles] = slot
}

func (p *slots) bytes() (n int64) {
	for _, page := range p.pages {
		if page != nil {
			n += 4 * pageHandles
		}
	}
	return n + 8*int64(cap(p.pages))
}
