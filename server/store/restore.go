package store

import "github.com/cachedserver/cached/eviction"

// KeyAges summarizes the access times of a partition's keys, because a snapshot has no time for each key.
//
// Partitions evict in the order of their coldest keys. If all restored keys had the same time, the
// partition with the earliest one would be emptied before any other lost a key. So restored keys
// get times that are spread evenly between Oldest and Newest.
type KeyAges struct {
	Oldest, Newest int64 // ms
	Bytes          int64 // the size of the partition
}

// timeAt returns the access time of the key that is restored after the given number of bytes.
func (a *KeyAges) timeAt(loaded int64) int64 {
	return a.Oldest + int64(float64(a.Newest-a.Oldest)*min(float64(loaded)/float64(max(a.Bytes, 1)), 1))
}

// KeyAges returns the ages of a partition's keys. It does not change the eviction order.
func (ks *Keyspace) KeyAges(p int) KeyAges {
	var bytes int64
	var coldness, clock uint64
	ks.eachOf(p, func(s *stripe) {
		bytes, clock = bytes+s.dataset, max(clock, s.clock)
		if s.policy != nil {
			coldness = max(coldness, turnoverOf(s.policy))
		}
	})
	return ks.EstimateKeyAges(bytes, coldness, int64(clock/ticksPerMs))
}

// EstimateKeyAges returns the ages of a partition with the given PartitionSize and Coldness, whose
// last access was at newest. If the coldness is unknown, all keys have that time.
func (ks *Keyspace) EstimateKeyAges(bytes int64, coldness uint64, newest int64) KeyAges {
	ages := KeyAges{Oldest: newest, Newest: newest, Bytes: bytes}
	if coldness != 0 && coldness < coldnessUnknown-1 {
		at := ^coldness // the complement of a tick, which the exact policies reduce to milliseconds
		if !ks.scheme.Load().ticking {
			at /= ticksPerMs
		}
		ages.Oldest = int64(min(at, uint64(newest)))
	}
	return ages
}

// BeginRestore tells the policies of an empty partition that the keys written until EndRestore come
// from a snapshot and have the given ages. It may be called again before the first key.
func (ks *Keyspace) BeginRestore(p int, ages KeyAges) {
	ages.Bytes /= int64(ks.stripesEach(ks.regionOf(p))) // each stripe dates its own keys
	ks.eachOf(p, func(s *stripe) { s.restoring, s.clock = &ages, 0 })
}

// EndRestore ends the restore that BeginRestore began.
func (ks *Keyspace) EndRestore(p int) {
	ks.eachOf(p, func(s *stripe) {
		s.restoring = nil
		s.forgetRemovals()
	})
}

// turnoverOf returns a coldness that dates the oldest entries of a policy. It does not change their order.
func turnoverOf(p eviction.Policy) uint64 {
	if f := forecasterOf(p); f != nil {
		return f.Turnover()
	}
	return p.Coldness()
}
