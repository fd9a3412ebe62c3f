package store

import "slices"

// SetUnsplit assigns all stripes to partition 0, or returns them to their own partitions. The keyspace must have been
// opened with layout.SplitCount partitions, and must be empty to become unsplit. No key moves. Each resulting
// partition gets a copy of partition 0's ledger and rules. No write may be in progress.
func (ks *Keyspace) SetUnsplit(unsplit bool) {
	db := ks.View()
	db.LockAll()
	defer db.Unlock()
	ks.unsplit.Store(unsplit)
	parent := ks.ledger(0)
	for p := range ks.layout.Count() {
		ledger, part := parent.clone(), ks.of(p)
		var size, saved int64
		for i := range part {
			part[i].ledger.Store(ledger)
			size, saved = size+part[i].toldDataset, saved+part[i].toldSaved
		}
		ks.storedRules[p].Store(ks.storedRules[0].Load())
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
		c.tags.Store(&copied)
	}
	return c
}
