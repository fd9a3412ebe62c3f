package store

import "slices"

// flushTimes has, by database, the time in ms at which a command last flushed a stripe. Snapshots do not include it, so
// it may miss a flush. It is copied on write, so that a savepoint can share it.
type flushTimes []int64

// NoteFlush records that a command flushes the databases from first to last. The times of a database always increase.
func (db *DB) NoteFlush(first, last int, now int64) {
	db.v.eachStripe(func(s *stripe) {
		times := slices.Clone(s.flushTimes)
		if times == nil {
			times = make(flushTimes, db.Databases())
		}
		for n := first; n <= last; n++ {
			times[n] = max(now, times[n]+1)
		}
		s.flushTimes = times
	})
}

// LastFlush returns the time of the last NoteFlush that concerned a key, or 0. The key must be locked.
func (db *DB) LastFlush(key []byte) int64 {
	s, _ := db.v.stripeOf(key)
	if db.n >= len(s.flushTimes) {
		return 0
	}
	return s.flushTimes[db.n]
}
