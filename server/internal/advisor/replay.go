package advisor

import (
	"math"

	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/server/store"
)

// This file translates the accesses to the real cache into the requests that the application
// would have sent to each simulated cache.

const (
	refillDelay  = 5000 // ms after a miss in which a write counts as its refill
	reorderDelay = 20   // ms by which the accesses of different nodes may be out of order
	refillMemory = 1024 // misses after which the counts of refills are halved
)

// replay feeds accesses to the simulations.
func (m *model) replay(list []store.Access) {
	var before [maxSims]float64
	rate := m.rate
	for i, s := range m.sims {
		before[i] = float64(s.Len())
	}
	for i := range list {
		m.apply(&list[i])
	}
	for i, s := range m.sims {
		m.window.open.growth[i] += float64(s.Len())/m.rate - before[i]/rate
	}
}

func (m *model) apply(a *store.Access) {
	if m.now = a.Time; a.Kind == store.AccessFlush {
		m.flush(a)
		return
	}
	if len(m.keys.ids) >= m.maxKeys {
		m.freeKeys()
	}
	if !store.Sampled(a.Hash, m.rate) {
		return
	}
	hash := identify(a.Hash, a.DB)
	id, ok := m.keys.ids[hash]
	if !ok {
		id = m.keys.add(key{hash: hash, db: uint16(a.DB), partition: a.Partition})
	}
	k := &m.keys.list[id]
	switch a.Kind {
	case store.AccessHit:
		m.hit(id, k, a)
	case store.AccessMiss:
		m.miss(id, k, a)
	case store.AccessWrite:
		m.write(id, k, a)
	case store.AccessExpire:
		m.changeTTL(id, k, a)
	case store.AccessDelete:
		m.invalidate(id, k)
	}
	m.uses++
	if k.used = m.uses; a.Size != 0 {
		k.size = a.Size
	}
}

// refills reports whether the application stores a key after a miss. It is true until shown otherwise.
func (m *model) refills() bool { return 2*m.refilled+20 >= m.refillable }

// read looks a key up in all simulations, and returns those that miss.
func (m *model) read(id uint16, k *key, a *store.Access) (lacking uint32) {
	m.window.open.sampled++
	m.probe(k)
	hash := mix(k.hash)
	for i, s := range m.sims {
		if !s.Holds(id, m.now) {
			lacking |= 1 << i
		} else if !a.Passive {
			s.Touch(id, hash)
		}
	}
	return lacking
}

func (m *model) put(sims uint32, id uint16, size uint32, expire int64) {
	e := eviction.Entry{Hash: mix(m.keys.list[id].hash), Size: size, Expire: expire}
	for i, s := range m.sims {
		if sims>>i&1 != 0 {
			s.Put(id, e, m.now)
		}
	}
}

func (m *model) hit(id uint16, k *key, a *store.Access) {
	lacking, expire := m.read(id, k, a), a.Expire
	switch {
	case lacking == 0:
	case k.last == missed || k.fate == invalidated: // the write is late or lost
		m.put(lacking, id, a.Size, expire)
	case k.fate == neverStored: // the key is older than the sample, so a cache with room would hold it
		m.window.open.firstHits += 1 / m.rate
		for i, s := range m.sims {
			if s.Filled() {
				m.window.open.addMisses(lacking&(1<<i), 1/m.rate)
			}
		}
		m.put(lacking, id, a.Size, expire)
	default:
		m.window.open.addMisses(lacking, 1/m.rate)
		if k.ttl != 0 {
			expire = m.now + int64(k.ttl)
		}
		if m.refills() {
			m.put(lacking, id, a.Size, expire)
		}
	}
	if k.fate, k.expire = evicted, a.Expire; k.last == missed {
		k.last = unchanged
	}
}

func (m *model) miss(id uint16, k *key, a *store.Access) {
	why := k.cause(m.now)
	if why == evicted && k.last == written && m.now <= k.changed+reorderDelay {
		// The write was the refill of this miss, and overtook it on the way from another node.
		m.window.open.sampled++
		if why, k.last = k.previous, refilled; why != neverStored {
			m.refillable, m.refilled = m.refillable+1, m.refilled+1
		}
	} else {
		recent := m.now <= k.changed+refillDelay
		if k.last != missed || !recent {
			if k.refills = 0; why != neverStored {
				m.refillable++
			}
		}
		k.lacking, k.last, k.changed = m.read(id, k, a), missed, m.now
		k.refills = min(k.refills, math.MaxUint8-1) + 1
	}
	if m.refillable > refillMemory {
		m.refillable, m.refilled = m.refillable/2, m.refilled/2
	}
	m.window.open.causes[why] += 1 / m.rate
	m.window.open.addMisses(k.lacking, 1/m.rate)
}

func (m *model) write(id uint16, k *key, a *store.Access) {
	refill := k.refills > 0 && m.now <= k.changed+refillDelay
	if refill && k.last == missed && k.fate != neverStored {
		m.refilled++
	}
	if refill && m.refills() { // a cache that had the key would not have received this write
		k.lacking, k.last, k.refills = k.lacking|m.lacking(id), refilled, k.refills-1
		m.put(k.lacking, id, a.Size, a.Expire)
	} else {
		k.lacking, k.last, k.refills = m.lacking(id), written, 0
		m.put(m.allSims(), id, a.Size, a.Expire)
	}
	k.previous, k.changed = k.cause(m.now), m.now
	k.noteStored(a)
}

func (m *model) changeTTL(id uint16, k *key, a *store.Access) {
	sims := ^m.lacking(id)
	switch {
	case k.fate == neverStored:
		sims = m.allSims()
	case k.last == refilled && k.expire == 0 && m.now <= k.changed+refillDelay: // completes the refill, as in HSET and EXPIRE
		sims &= k.lacking
	}
	m.put(sims, id, a.Size, a.Expire)
	k.noteStored(a)
}

func (k *key) noteStored(a *store.Access) {
	k.fate, k.expire, k.ttl = evicted, a.Expire, 0
	if ttl := a.Expire - a.Time; ttl > 0 && ttl <= math.MaxUint32 {
		k.ttl = uint32(ttl)
	}
}

func (m *model) invalidate(id uint16, k *key) {
	m.delete(id)
	k.fate, k.last, k.refills = invalidated, unchanged, 0
}

func (m *model) flush(a *store.Access) {
	for id, k := range m.keys.all {
		if k.fate == evicted && (a.DB < 0 || a.DB == int32(k.db)) && (a.Partition < 0 || a.Partition == k.partition) {
			m.invalidate(id, k)
		}
	}
	if a.Partition <= 0 { // once for a flush of all partitions
		m.keys.flushRetired(a.DB)
	}
}
