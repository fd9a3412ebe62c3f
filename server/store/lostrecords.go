package store

import "slices"

// Losing a partition is the eviction of its records. This file tells a cluster which databases that affects, and
// removes their values from the other partitions. See cluster/CACHE.md.

// RecordDatabases returns the databases that have had a record in a partition since it was cleared or split, or nil.
// A change of the list changes the pointer. It takes no lock.
func (ks *Keyspace) RecordDatabases(p int) *[]int { return ks.cutoffs.recorded[p].Load() }

// noteRecorded adds the database of an index to RecordDatabases.
func (s *stripe) noteRecorded(ix *index) {
	ix.recorded = true
	s.ks.cutoffs.records.Store(true)

	for cell := &s.ks.cutoffs.recorded[s.partition()]; ; {
		old, list := cell.Load(), []int{ix.home}
		if old != nil && slices.Contains(*old, ix.home) {
			return
		}
		if old != nil {
			list = append(list, *old...)
		}
		if cell.CompareAndSwap(old, &list) {
			return
		}
	}
}

// renoteRecorded is called when the stripe has come to another partition, or its databases have other numbers.
func (s *stripe) renoteRecorded() {
	s.eachStamped(func(ix *index) {
		ix.recorded = false
		if ix.recordBytes() > 0 && ix.home < firstQuota {
			s.noteRecorded(ix)
		}
	})
}

// CutOffValues starts to evict all values of the given databases, as if a record had been used at the time now and
// were gone. It returns the cutoff.
func (ks *Keyspace) CutOffValues(databases []int, now int64) int64 {
	for _, db := range databases {
		raise(&ks.cutoffs.databases[db].enforced, now+cutoffMargin)
		ks.cutoffs.urgent.Store(true)
	}
	return now + cutoffMargin
}

// HasValuesBefore reports whether a partition has, or may still get, a value of the given databases that was created
// before a cutoff.
func (ks *Keyspace) HasValuesBefore(p int, databases []int, cutoff, now int64) bool {
	uses, asOf := ks.RecordUses(nil, p, now)
	return len(databases) > 0 && asOf < cutoff || slices.ContainsFunc(uses, func(u RecordUse) bool {
		return u.OldestValue < cutoff && slices.Contains(databases, u.DB)
	})
}
