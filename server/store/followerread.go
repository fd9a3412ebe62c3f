package store

import "github.com/cachedserver/cached/server/value"

// followerRead is the state of a view while a follower serves a client's read.
type followerRead struct {
	active   bool
	horizon  int64 // ms; 0 if deadlines do not matter
	deadline bool  // a key with a deadline up to the horizon was looked up
}

// BeginFollowerRead starts a read on a replica that does not choose the victims. Its accesses are
// collected for FollowerReads. Unless horizon is 0, SawDeadline watches for deadlines up to that time.
func (db *DB) BeginFollowerRead(horizon int64) {
	db.v.follower = followerRead{active: true, horizon: horizon}
}

// WatchDeadlines makes SawDeadline watch for deadlines up to horizon in a leader's read. A horizon of 0 ends that.
func (db *DB) WatchDeadlines(horizon int64) { db.v.follower = followerRead{horizon: horizon} }

// SawDeadline reports whether the result of the read may depend on the time, up to the horizon.
func (db *DB) SawDeadline() bool { return db.v.follower.deadline }

// EndFollowerRead ends the read.
func (db *DB) EndFollowerRead() { db.v.follower = followerRead{} }

// find is findEntry for a command.
func (db *DB) find(s *stripe, hash uint64, key []byte) (uint32, entry) {
	handle, e := s.findEntry(s.dbs[db.n], hash, key)
	if f := &db.v.follower; f.horizon != 0 && handle != 0 && s.changesBy(handle, e, f.horizon) {
		f.deadline = true
	}
	if s.recording && handle != 0 && e.isRecord() {
		db.noteRecord(s, handle)
	}
	return handle, e
}

// noteRecord keeps a read from using a record whose eviction may be decided already, because the value that the client
// creates next would depend on it. A leader repeats the read after the eviction, and a follower forwards it.
func (db *DB) noteRecord(s *stripe, handle uint32) {
	f, w := &db.v.follower, &db.v.expiry

	if f.active && f.horizon != 0 && s.mayBeFree(handle) {
		f.deadline = true
	}
	if w.committed != 0 && w.only == nil && s.victims[handle] {
		w.saw = true
	}
}

// changesBy reports whether time alone can change what a read of an entry returns, up to the given time.
func (s *stripe) changesBy(handle uint32, e entry, at int64) bool {
	if e.leased() {
		payload := s.value(e)
		if fresh := value.LeaseFresh(payload); !value.LeaseFilled(payload) || fresh != 0 && fresh <= at || !s.current(payload) {
			return true
		}
	}
	return e.expired(at) || len(s.reminders) > 0 && s.hasReminderBy(handle, at)
}

// touchEntry records a command's access to an entry.
func (v *view) touchEntry(s *stripe, handle uint32, e entry, hash uint64) {
	switch evictable := s.hit(handle, e, hash, v.now); {
	case !s.ks.layout.Partitioned():
	case v.follower.active: // the leader needs the access for the idle time too
		s.followerReads.addProbing(s.ks.frag(hash), followerReadSlots/s.ks.o.Stripes)
	case evictable:
		s.sampleAccess(s.ks.frag(hash))
	}
}
