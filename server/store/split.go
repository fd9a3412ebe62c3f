package store

import (
	"slices"

	"github.com/cachedserver/cached/internal/layout"
)

// SetUnsplit assigns all durable stripes to partition 0, or returns them to their own partitions. The keyspace must have
// been opened with layout.SplitCount partitions, and must be empty to become unsplit. No key moves. Each resulting
// partition gets a copy of partition 0's ledger and rules. No write may be in progress.
func (ks *Keyspace) SetUnsplit(unsplit bool) {
	db := ks.View()
	db.LockAll()
	defer db.Unlock()
	durable := ks.layout
	if unsplit {
		durable = layout.Unsplit()
	}
	ks.current.Store(ks.Layout().WithDurable(durable.With(ks.rules.Load())))
	ks.divide(&ks.regions[layout.Durable])
}

// SetCache sets the number of cache partitions, and the databases that they hold. No key moves. A split of the cache
// works as in SetUnsplit. No write may be in progress.
func (ks *Keyspace) SetCache(count int, databases []int) {
	db := ks.View()
	db.LockAll()
	defer db.Unlock()
	was := ks.Layout()
	ks.current.Store(was.WithCache(count, databases))
	if count != was.Cache().Count() {
		ks.divide(&ks.regions[layout.Cache])
	}
}

// divide gives each partition of a region its size, and a copy of the first one's ledger and rules.
func (ks *Keyspace) divide(r *region) {
	parent := ks.ledger(r.first)
	for p := r.first; p < r.first+(r.hi-r.lo)/r.fixed; p++ {
		ledger, part := parent.clone(), ks.of(p)
		var size, saved int64
		ks.cutoffs.recorded[p].Store(nil)
		for i := range part {
			part[i].renoteRecorded()
			part[i].ledger.Store(ledger)
			size, saved = size+part[i].toldDataset, saved+part[i].toldSaved
		}
		ks.storedRules[p].Store(ks.storedRules[r.first].Load())
		ks.partitionSizes[p].Store(size)
		ks.partitionSaved[p].Store(saved)
	}
}

// clone copies a ledger that is not being changed.
func (l *Ledger) clone() *Ledger {
	c := &Ledger{places: l.places}
	c.SetEpoch(l.Epoch())
	c.Raise(l.Number())
	c.prefixes.Store(l.prefixes.Load())
	if tags := l.tags.Load(); tags != nil {
		copied := slices.Clone(*tags)
		for i := range copied {
			copied[i].places = slices.Clone(copied[i].places)
		}
		c.tags.Store(&copied)
	}
	return c
}
