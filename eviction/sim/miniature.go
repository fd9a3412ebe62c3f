package sim

import (
	"math"
	"strings"

	"github.com/cachedserver/cached/eviction"
)

// MaxMiniatureKeys is the number of keys that a Miniature can distinguish.
const MaxMiniatureKeys = math.MaxUint16

// Miniature is a small cache that is driven one request at a time. Given a share of the keys and the
// same share of the capacity, it has about the hit ratio of the full cache (Waldspurger et al., "Cache
// Modeling and Optimization using Miniature Simulations", ATC 2017).
//
// The caller numbers the keys densely, below MaxMiniatureKeys. Times are in ms.
type Miniature struct {
	policy   eviction.Policy // nil for noeviction
	volatile bool            // only entries with a TTL are evictable
	hashOf   func(key uint16) uint64

	slots   []uint16    // by key: the slot plus 1, or 0
	entries []miniEntry // by slot
	free    uint16      // the first free slot plus 1, or 0
	len     int

	capacity, used int64
	filled         bool
	due            int64 // no entry expires earlier
	unswept        int   // writes since the last sweep
}

type miniEntry struct {
	expire int64
	size   uint32
	key    uint16 // in a free slot, the next value of Miniature.free
}

// sweepShare amortizes the search for expired entries: it runs after 1/sweepShare of the entries were written.
const sweepShare = 64

// NewMiniature returns an empty cache without capacity. policy is a value of the maxmemory-policy setting.
func NewMiniature(policy string, o eviction.Options, hashOf func(key uint16) uint64) (m *Miniature, err error) {
	m = &Miniature{hashOf: hashOf, due: math.MaxInt64}
	if scope, name, _ := strings.Cut(policy, "-"); policy != "noeviction" {
		m.volatile = scope == "volatile"
		m.policy, err = eviction.New(name, o)
	}
	return m, err
}

// Resize sets the capacity in bytes, and evicts the entries that no longer fit.
func (m *Miniature) Resize(capacity, now int64) {
	m.capacity = capacity
	m.makeRoom(0, now)
}

// Holds reports whether a key is present, without counting as an access.
func (m *Miniature) Holds(key uint16, now int64) bool {
	if int(key) >= len(m.slots) || m.slots[key] == 0 {
		return false
	}
	if m.due < now && m.entries[m.slots[key]-1].expired(now) {
		m.Delete(key)
		return false
	}
	return true
}

// Touch records a read of a key that is present.
func (m *Miniature) Touch(key uint16, hash uint64) {
	if slot := m.slots[key] - 1; m.evictable(&m.entries[slot]) {
		m.policy.Hit(uint32(slot), hash, 0)
	}
}

// Put stores a key if the policy can make room for it.
func (m *Miniature) Put(key uint16, e eviction.Entry, now int64) {
	m.unswept++
	entry := miniEntry{expire: e.Expire, size: e.Size, key: key}
	fits := int64(e.Size) <= m.capacity
	if m.Holds(key, now) {
		if slot := m.slots[key] - 1; fits && m.evictable(&entry) && m.evictable(&m.entries[slot]) {
			m.set(slot, entry)
			m.policy.Update(uint32(slot), e)
			m.makeRoom(0, now)
			return
		}
		m.Delete(key)
	}
	if !fits || !m.makeRoom(int64(e.Size), now) {
		return
	}
	slot := m.allocate(key)
	if m.set(slot, entry); m.evictable(&entry) {
		m.policy.Add(uint32(slot), e)
	}
}

// Delete removes a key if it is present.
func (m *Miniature) Delete(key uint16) {
	if int(key) >= len(m.slots) || m.slots[key] == 0 {
		return
	}
	slot := m.slots[key] - 1
	if m.evictable(&m.entries[slot]) {
		m.policy.Remove(uint32(slot))
	}
	m.release(slot)
}

// Len returns the number of entries.
func (m *Miniature) Len() int { return m.len }

// Filled reports whether the cache has ever run out of room.
func (m *Miniature) Filled() bool { return m.filled }

// Bytes returns the memory that the simulation uses.
func (m *Miniature) Bytes() int {
	n := 2*cap(m.slots) + 16*cap(m.entries)
	if m.policy != nil {
		n += m.policy.Bytes()
	}
	return n
}

func (e *miniEntry) expired(now int64) bool { return e.expire != 0 && e.expire < now }

func (m *Miniature) evictable(e *miniEntry) bool {
	return m.policy != nil && (!m.volatile || e.expire != 0)
}

func (m *Miniature) set(slot uint16, e miniEntry) {
	m.used += int64(e.size) - int64(m.entries[slot].size)
	if m.entries[slot] = e; e.expire != 0 {
		m.due = min(m.due, e.expire)
	}
}

func (m *Miniature) allocate(key uint16) (slot uint16) {
	if m.free == 0 {
		m.entries = extend(m.entries, len(m.entries)+1)
		m.free = uint16(len(m.entries))
	}
	slot, m.free = m.free-1, m.entries[m.free-1].key
	m.slots = extend(m.slots, int(key)+1)
	m.slots[key] = slot + 1
	m.len++
	return slot
}

// extend makes s at least n long. It leaves less spare capacity than append.
func extend[T any](s []T, n int) []T {
	if n > cap(s) {
		s = append(make([]T, 0, n+n/8+32), s...)
	}
	return s[:max(n, len(s))]
}

func (m *Miniature) release(slot uint16) {
	m.slots[m.entries[slot].key] = 0
	m.set(slot, miniEntry{key: m.free})
	m.free = slot + 1
	m.len--
}

func (m *Miniature) makeRoom(need, now int64) bool {
	if m.due < now && m.unswept > len(m.entries)/sweepShare {
		m.sweep(now)
	}
	for m.used+need > m.capacity {
		if m.filled = true; m.policy == nil {
			return false
		}
		slot, ok := m.policy.Victim()
		if !ok {
			return false
		}
		m.policy.Evict(slot, m.hashOf(m.entries[slot].key))
		m.release(uint16(slot))
	}
	return true
}

func (m *Miniature) sweep(now int64) {
	m.due, m.unswept = math.MaxInt64, 0
	for _, e := range m.entries {
		if e.expired(now) {
			m.Delete(e.key)
		} else if e.expire != 0 {
			m.due = min(m.due, e.expire)
		}
	}
}
