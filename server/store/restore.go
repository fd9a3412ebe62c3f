package store

// restoredAges dates the keys of a snapshot, which carries no access times. If they all looked
// new, the other partitions would be evicted in their place for a whole turnover. If they all
// looked old, this partition would be emptied. So their ages are spread evenly between the age
// of the leader's next victim and zero.
type restoredAges struct {
	oldest, now int64 // ms
	bytes       int64 // that a stripe is expected to receive
}

// timeAt returns the access time of the key that brings a stripe to the given size.
func (r *restoredAges) timeAt(loaded int64) int64 {
	return r.oldest + int64(float64(r.now-r.oldest)*min(float64(loaded)/float64(r.bytes), 1))
}

// BeginRestore tells the policies of an empty partition that the keys written until end is called
// come from a snapshot. bytes and coldness are the leader's PartitionSize and Coldness. If either
// is unknown, the keys are dated now.
func (ks *Keyspace) BeginRestore(p int, bytes int64, coldness uint64, now int64) (end func()) {
	ages := &restoredAges{oldest: now, now: now, bytes: max(bytes/int64(ks.stripesPerPartition), 1)}
	if coldness != 0 && coldness < coldnessUnknown-1 {
		at := ^coldness // the complement of a tick, which the exact policies reduce to milliseconds
		if !ks.scheme.Load().ticking {
			at /= ticksPerMs
		}
		ages.oldest = int64(min(at, uint64(now)))
	}
	ks.eachOf(p, func(s *stripe) { s.restoring, s.clock = ages, 0 })
	return func() { ks.eachOf(p, func(s *stripe) { s.restoring = nil }) }
}
