package store

import "github.com/cachedserver/cached/eviction"

// A sparer keeps the adaptive policy from evicting locks and one-time codes, which nobody reads while they are valid.
//
// It judges a key when the key is about to be evicted, and only by its name, size and remaining TTL. The command
// that created the key would be a weaker sign: libraries use many, caches use SET NX too, and a snapshot
// does not record it. This way, writes cost nothing extra and a new leader needs no history.
type sparer struct {
	s      *stripe
	group  *prefixGroup  // nil for the node's policy
	prefix *prefixPolicy // likewise
}

// spareShare limits the spared keys to 1/spareShare of the evictable data.
const spareShare = 32

// A spared key's class is the combination of one of these kinds and a range of TTLs.
const (
	spareNamed = iota // the name mentions a lock
	spareCode         // a code, counter or flag
	spareToken        // a random token, or a hash with one
	spareOther
	spareKinds

	maxCodeLen, maxTokenLen = 15, 80
)

// spareTTLs are the upper ends, in ms, of all ranges of TTLs but the last.
var spareTTLs = [eviction.SpareClasses/spareKinds - 1]int64{30_000, 120_000, 900_000}

// setSparer sets the sparer of an adaptive policy. The other policies stay exact.
func setSparer(p eviction.Policy, sp eviction.Sparer) {
	if a, ok := p.(*eviction.Adaptive); ok {
		a.SetSparer(sp)
	}
}

// entryOf returns the entry in a slot of the sparer's policy.
func (sp *sparer) entryOf(slot uint32) entry {
	if sp.prefix != nil {
		slot = sp.prefix.handleOf(slot)
	}
	return sp.s.heap.Bytes(slot)
}

// isSpared reports whether an entry's policy currently spares it.
func (s *stripe) isSpared(handle uint32, e entry) bool {
	p, slot := s.policyOf(handle, e), handle
	if pp, ok := p.(*prefixPolicy); ok {
		p, slot = pp.policy, pp.slotOf(handle)
	}
	a, ok := p.(*eviction.Adaptive)
	return ok && a.IsSpared(slot)
}

// Spare accepts a small key that has a TTL or is named like a lock.
func (sp *sparer) Spare(slot uint32) (eviction.Spared, bool) {
	s, e := sp.s, sp.entryOf(slot)
	size := s.charge(e)
	if size > eviction.MaxSparedSize || s.ids[e.index()].db < 0 {
		return eviction.Spared{}, false
	}
	key, expireAt := s.key(e), e.expireAt()
	class := uint8(spareOther)
	switch valueLen := int(size) - perKey - ttlLen - len(key); { // uncompressed
	case namesLock(key):
		class = spareNamed
	case expireAt == 0:
		return eviction.Spared{}, false
	case valueLen <= maxCodeLen:
		class = spareCode
	case valueLen <= maxTokenLen:
		class = spareToken
	}
	now := max(s.ks.rankedAt.Load(), int64(s.clock/ticksPerMs))
	for _, ttl := range spareTTLs {
		if expireAt == 0 || expireAt-now > ttl {
			class += spareKinds
		}
	}
	return eviction.Spared{Hash: s.sum(key), Size: uint32(size), Class: class}, true
}

// namesLock reports whether a key contains "lock" in any case, other than in "block".
func namesLock(key []byte) bool {
	const lower = 0x20202020
	for i := 0; i+4 <= len(key); i++ {
		if u32(key[i:])|lower == 'l'|'o'<<8|'c'<<16|'k'<<24 && !endsBlock(key, i) {
			return true
		}
	}
	return false
}

// endsBlock reports whether the "lock" at i belongs to a word that starts with "block", unlike that of "joblock".
func endsBlock(key []byte, i int) bool {
	return i > 0 && key[i-1]|0x20 == 'b' && (i == 1 || key[i-2] < 'a' || key[i-2] > 'z' || key[i-1] == 'B')
}

// Limit returns a share of the policy's own data, or of the average for all policies and stripes if that
// is larger. The average lets a prefix or partition that holds only locks spare them. It at most doubles the total.
func (sp *sparer) Limit() int64 {
	s, g := sp.s, sp.group
	own, _, policies := s.evictableBytes(g)
	shared := s.ks.evictable.Load() / max(policies, 1)
	if g != nil {
		if quota := s.ks.localQuota(g); quota > 0 && g.bytes.Load() > quota/4*3 {
			shared = min(shared, quota) // spared keys now displace the prefix's own keys
		}
	}
	return max(own, shared/int64(s.ks.o.Stripes)) / spareShare
}

// evictableBytes returns the bytes that the policy of g may evict, the bytes that any of the stripe's
// policies may evict, and the number of these policies. A nil group stands for the node's policy.
func (s *stripe) evictableBytes(g *prefixGroup) (own, all, policies int64) {
	node := s.dataset - s.protectedBytes(nil)
	for i := range s.prefixes {
		h := &s.prefixes[i]
		if h.group == nil {
			continue
		}
		bytes := h.Bytes - h.scheme.protected(h.Bytes, h.classBytes)
		node, all = node-h.Bytes, all+bytes
		if h.group == g {
			own = bytes
		}
		if h.policy != nil {
			policies++
		}
	}
	if g == nil {
		own = node
	}
	if s.policy != nil {
		policies++
	}
	return own, all + max(node, 0), policies
}

// publishEvictable updates Keyspace.evictable. It ignores small changes, because all CPUs share that counter.
func (s *stripe) publishEvictable() {
	_, all, _ := s.evictableBytes(nil)
	if change := all - s.publishedEvictable; max(change, -change) > all/32 {
		s.ks.evictable.Add(change)
		s.publishedEvictable = all
	}
}
