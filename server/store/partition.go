package store

import (
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
)

// A node of a cluster has stripes for each partition, hosted here or not: an empty one
// takes next to nothing. So a partition is cleared, counted and read as a snapshot while
// the others go on, and SCAN's cursors mean the same on all nodes that have the same seed.
//
//	16 partitions and more    a stripe each
//	fewer, as a rule one      several each: the key's hash says which
//
// A stripe is one lock and 2^28 blocks at most: one for all keys would be too little for many
// processors and for much memory.

// stripesOf is how many stripes a number of partitions have together. It must be the same
// on all nodes of a cluster, whatever machines they are, for SCAN's cursors name stripes.
func stripesOf(partitions int) int {
	if partitions < 16 {
		return 64
	}
	return partitions
}

// bounds returns the range of a partition's stripes. It is empty for a partition that only a split will create.
func (ks *Keyspace) bounds(p int) (lo, hi int) {
	r := ks.regionOf(p)
	each := ks.stripesEach(r)
	lo = r.lo + (p-r.first)*each
	return min(lo, r.hi), min(lo+each, r.hi)
}

// of returns the stripes of a partition.
func (ks *Keyspace) of(p int) []stripe {
	lo, hi := ks.bounds(p)
	return ks.stripes[lo:hi]
}

// firstStripe returns the stripe that holds a partition's shared state, or that will after the split.
func (ks *Keyspace) firstStripe(p int) int {
	r := ks.regionOf(p)
	return r.lo + (p-r.first)*r.fixed
}

// MultiStripe tells whether a partition has several stripes.
func (ks *Keyspace) MultiStripe(p int) bool {
	return ks.layout.Partitioned() && ks.stripesEach(ks.regionOf(p)) > 1
}

// CursorOf is the cursor at which a SCAN of a partition begins. Cursors count from the first partition of its kind.
func (ks *Keyspace) CursorOf(p int) uint64 {
	r := ks.regionOf(p)
	return uint64((p-r.first)*ks.stripesEach(r)) << 32
}

// PartitionAt is the partition of a cursor of SCAN; there may be none of that number and kind.
func (ks *Keyspace) PartitionAt(k layout.Kind, cursor uint64) int {
	r := &ks.regions[k]
	return r.first + int(cursor>>32)/ks.stripesEach(r)
}

// FirstSlot is the first slot of a cursor's partition, as if the kind had split.
func (ks *Keyspace) FirstSlot(k layout.Kind, cursor uint64) int {
	return ks.regions[k].slots().FirstSlot(int(cursor>>32) / ks.regions[k].fixed)
}

// SlotCursor is the cursor at which a SCAN of a slot's partition begins.
func (ks *Keyspace) SlotCursor(k layout.Kind, slot int) uint64 {
	return uint64(ks.regions[k].slots().OfSlot(slot)*ks.regions[k].fixed) << 32
}

// slots returns the ranges of slots by which the region's stripes are ordered.
func (r *region) slots() layout.Layout { return layout.New((r.hi - r.lo) / r.fixed) }

// Order tells orders of keys apart: cursors mean the same only in keyspaces that have the same. It gives away
// little of the hash's secret.
func (ks *Keyspace) Order() uint16 { return uint16(mix(ks.hash.k[0], ks.hash.k[3]) >> 48) }

// Reseed gives a keyspace that never held a key another seed of its hash. Nobody
// may use it meanwhile.
func (ks *Keyspace) Reseed(seed uint64) {
	slotted := ks.hash.slotted
	ks.hash = newHasher(seed)
	ks.hash.slotted = slotted
}

// RestrictTo has the whole-database methods of the view, LockAll and Scan see nothing but
// one partition; -1 ends that.
func (db *DB) RestrictTo(p int) {
	v := db.v
	v.only = p
	if p < 0 {
		v.lo, v.hi, v.within, v.rules = 0, len(v.ks.stripes), nil, &v.ks.rules
	} else {
		v.lo, v.hi = v.ks.bounds(p)
		v.within, v.rules = v.ks.regionOf(p), &v.ks.storedRules[p]
	}
}

// Partition is what Only restricts the view to; -1: nothing does.
func (db *DB) Partition() int { return db.v.only }

// Clear empties a partition in all databases.
func (ks *Keyspace) Clear(p int) {
	ks.cutoffs.recorded[p].Store(nil)
	ks.eachOf(p, func(s *stripe) {
		s.reset()
		s.forgetRemovals()
	})
}

// eachOf runs f on the stripes of a partition, each under its lock.
func (ks *Keyspace) eachOf(p int, f func(s *stripe)) {
	part := ks.of(p)
	for i := range part {
		s := &part[i]
		s.mu.Lock()
		f(s)
		s.mu.Unlock()
	}
}

// PartitionBytes is what a partition adds to dataset: the same on all its replicas.
func (ks *Keyspace) PartitionBytes(p int) (n int64) {
	ks.eachOf(p, func(s *stripe) { n += s.dataset })
	return n
}

// PartitionKeys is how many keys a partition has in all databases.
func (ks *Keyspace) PartitionKeys(p int) (n int) {
	ks.eachOf(p, func(s *stripe) {
		for _, ix := range s.dbs[:ks.o.Databases] {
			if ix != nil {
				n += ix.keys
			}
		}
	})
	return n
}

// PartitionStats are the figures of a partition's databases.
func (ks *Keyspace) PartitionStats(p int) []DBStats {
	list := make([]DBStats, ks.o.Databases)
	ks.eachOf(p, func(s *stripe) {
		for n, ix := range s.dbs[:ks.o.Databases] {
			list[n].Add(ix.stats())
		}
	})
	return list
}

// InSlot visits the keys of a slot in the selected database until visit returns
// false. It looks at all keys of the slot's partition, in steps.
func (db *DB) InSlot(slot uint16, visit func(key []byte) bool) {
	db.InSlots(int(slot), int(slot), func(_ uint16, key []byte) bool { return visit(key) })
}

// InSlots does so for the slots of one partition from first to last. Both skip colocated keys.
func (db *DB) InSlots(first, last int, visit func(slot uint16, key []byte) bool) {
	db.inSlots(first, last, false, visit)
}

// ColocatedInSlots visits the keys that InSlots skips. It looks at all keys of the last partition.
func (db *DB) ColocatedInSlots(first, last int, visit func(slot uint16, key []byte) bool) {
	db.inSlots(first, last, true, visit)
}

func (db *DB) inSlots(first, last int, colocated bool, visit func(slot uint16, key []byte) bool) {
	v, r := db.v, db.v.region()
	rules, ranges := v.ks.Layout().Of(r.kind).Rules(), r.slots()
	lo, hi := ranges.OfSlot(first), ranges.OfSlot(last)
	if colocated {
		lo, hi = ranges.Last(), ranges.Last()
	}
	more := true
	for i := r.lo + lo*r.fixed; more && i < r.lo+(hi+1)*r.fixed; i++ {
		for from := uint64(0); more && from < 1<<32; {
			left := stepEntries
			v.step(i, func(s *stripe) {
				from = db.scan(s, from, &left, func(key []byte, _ Value) {
					if slot := protocol.Slot(key); more && first <= int(slot) && int(slot) <= last && rules.Match(key) == colocated {
						more = visit(slot, key)
					}
				})
			})
		}
	}
}

// DueIn is when the first key of a partition that has an expiry, or a field of one,
// may be due, in ms; math.MaxInt64 for never. Any goroutine may ask, at any time.
func (ks *Keyspace) DueIn(p int) int64 {
	first, part := int64(never), ks.of(p)
	for i := range part {
		first = min(first, part[i].due.Load())
	}
	return first
}

// dueUnit is the size for which CountDue counts a key once more.
const dueUnit = 4 << 10

// CountDue counts the keys of a partition that may have expired by cutoff, and stops at limit. Large keys count
// several times. It skips locked stripes.
func (ks *Keyspace) CountDue(p int, cutoff, limit int64) (n int64) {
	part := ks.of(p)
	for i := 0; i < len(part) && n < limit; i++ {
		s := &part[i]
		if s.due.Load() > cutoff || !s.mu.TryLock() {
			continue
		}
		s.wheel.eachReached(cutoff, func(handle uint32) bool {
			if e := entry(s.heap.Bytes(handle)); !isReminder(e) {
				n += s.charge(e) / dueUnit
			}
			n++
			return n < limit
		})
		s.mu.Unlock()
	}
	return n
}

// ExpireIn is ExpireStep for one partition, of what expires until cutoff.
func (ks *Keyspace) ExpireIn(p int, cutoff int64, max int) (more bool) {
	_, more = expireStep(ks.of(p), cutoff, max)
	return more
}
