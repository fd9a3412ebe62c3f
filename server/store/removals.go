package store

import (
	"sync/atomic"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/prefetch"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/value"
)

// Each replica records why its keys were removed (removallog.go). The records are diagnostics: they are not
// replicated or saved, and no command depends on them. Whatever removes keys without a record must either
// record the whole database or call forgetRemovals, so that an older record is not taken for the last one.

const (
	// minRemovalLog is the smallest limit of a stripe that has room for some queues and a page.
	minRemovalLog = 1 << 10
	// maxListedFlush is the number of keys in a stripe up to which a flush records each of them.
	maxListedFlush = 64
)

// removalState is the part of the records that all stripes share.
type removalState struct {
	limit      atomic.Int64  // bytes for each stripe; 0 if nothing is recorded
	generation atomic.Uint32 // the logs of earlier generations are invalid
	began      atomic.Int64  // ms; when this generation began
	movedAt    atomic.Int64  // ms; when colocation rules last moved keys between stripes
	prefixes   removalPrefixes
}

// stripeRemovals is the part of a stripe.
type stripeRemovals struct {
	removals     *removalLog  // nil until the first record
	removalBytes atomic.Int64 // removals.bytes; read without the lock
	forgotAt     int64        // ms
}

// RecordRemovals starts or stops the recording of removals, and sizes the records for a memory limit.
// Lowering the limit discards them. It does not wait for a locked stripe. Calls must not overlap.
func (ks *Keyspace) RecordRemovals(on bool, maxMemory int64) {
	total, r := reserve.RemovalRecords.Of(maxMemory), &ks.removals
	if maxMemory == 0 {
		total = reserve.RemovalRecords.Max() / 16
	}
	stripes := ks.o.Stripes
	if ks.Layout().Cache().Count() > 0 {
		stripes = len(ks.stripes)
	}
	limit := (total - removalPrefixBytes) / int64(stripes)
	if !on || limit < minRemovalLog {
		limit = 0
	}
	old := r.limit.Load()
	restart := old == 0 || limit < old && ks.largestRemovalLog() > limit/2
	if restart {
		r.began.Store(ks.clockTime())
		r.generation.Add(1)
	}
	r.limit.Store(limit)
	for i := range ks.stripes {
		if s := &ks.stripes[i]; restart && s.mu.TryLock() {
			s.validRemovals()
			s.mu.Unlock()
		}
	}
}

func (ks *Keyspace) largestRemovalLog() (bytes int64) {
	for i := range ks.stripes {
		bytes = max(bytes, ks.stripes[i].removalBytes.Load())
	}
	return bytes
}

// RemovalBytes returns the Go heap that the records of removals use.
func (ks *Keyspace) RemovalBytes() (bytes int64) {
	for i := range ks.stripes {
		bytes += ks.stripes[i].removalBytes.Load()
	}
	return bytes
}

func (ks *Keyspace) clockTime() int64 {
	if ks.o.Clock == nil {
		return 0
	}
	return ks.o.Clock()
}

// validRemovals returns the stripe's log, or nil. It frees the log of an earlier generation.
func (s *stripe) validRemovals() *removalLog {
	if l := s.removals; l != nil && l.generation != s.ks.removals.generation.Load() {
		s.removals = nil
		s.removalBytes.Store(0)
	}
	return s.removals
}

// forgetRemovals discards the records of a stripe whose keys are replaced.
func (s *stripe) forgetRemovals() {
	s.removals, s.forgotAt = nil, s.ks.clockTime()
	s.removalBytes.Store(0)
}

// openRemovals returns the log and its limit, or nil if nothing is recorded.
func (s *stripe) openRemovals() (*removalLog, int64) {
	limit := s.ks.removals.limit.Load()
	if s.validRemovals() == nil && limit > 0 {
		s.removals = newRemovalLog(s.ks.removals.generation.Load())
	}
	if limit == 0 {
		return nil, 0
	}
	return s.removals, limit
}

func (s *stripe) addRemoval(q *removalQueue, hash uint64, d Departure, limit int64) {
	l := s.removals
	if l.add(q, hash, d, limit); l.bytes != s.removalBytes.Load() {
		s.removalBytes.Store(l.bytes)
	}
}

// hashInDatabase distinguishes the keys with one name in different databases.
func hashInDatabase(hash uint64, db int) uint64 { return hash + uint64(db)*0x9E3779B97F4A7C15 }

// recordRemoval records that an entry is about to be removed.
func (s *stripe) recordRemoval(ix *index, e entry, hash uint64, d Departure) {
	l, limit := s.openRemovals()
	if l == nil || ix.db < 0 || ix.db >= s.ks.o.Databases {
		return
	}
	if d.Cause != CauseRenamed && d.Cause != CauseReplayed && e.leased() && !value.LeaseFilled(s.value(e)) { // a renamed entry has no value left
		return
	}
	prefetch.Line(l.reused) // it arrives while the prefix is resolved
	prefetch.Line(&l.queues[len(l.queues)-1])
	key := s.key(e)
	if by := s.ks.o.Prefixer; by != nil {
		if prefix := by.Prefix(l.masked[:], key); string(prefix) != l.lastName {
			n, _ := s.ks.removals.prefixes.number(by, prefix, true)
			l.lastName, l.lastPrefix = s.ks.removals.prefixes.load().list[n].name, uint8(n)
		}
	}
	q := l.queueFor(l.lastPrefix, limit)
	switch rule := s.prefixes.prefixFor(ix.db, key); {
	case d.Cause == CauseExpired && rule != nil:
		rule.expired++
	case d.Cause == CauseExpired:
		l.countOf(q, ix.db).expired++
	case d.Cause.isEviction() && rule == nil: // stripe.removed counts those of a rule
		l.countOf(q, ix.db).evicted++
	}
	s.addRemoval(q, hashInDatabase(hash, ix.db), d, limit)
}

// recordCommand records that the view's current command removes an entry.
func (v *view) recordCommand(s *stripe, e entry, hash uint64, cause Cause) {
	if v.loading {
		return
	}
	if v.now == 0 {
		cause = CauseReplayed
	}
	s.recordRemoval(s.ids[e.index()], e, hash, Departure{cause, v.access})
}

// recordFlush records that a database of a stripe is about to be emptied. A flush must not take time in
// proportion to the number of keys, so only a small database gets a record for each.
func (v *view) recordFlush(s *stripe, db int) {
	ix := s.dbs[db]
	if ix == nil || ix.keys == 0 {
		return
	}
	v.recordDatabase(s, db, CauseDatabaseFlushed)
	for from := uint64(0); s.removals != nil && ix.keys <= maxListedFlush && from < 1<<32; {
		from = ix.next(from, func(_, handle uint32) bool {
			e, d := entry(s.heap.Bytes(handle)), Departure{CauseFlushed, v.now}
			if e.expired(v.cutoff) {
				d = Departure{CauseExpired, e.expireAt()}
			}
			s.recordRemoval(ix, e, s.sum(s.key(e)), d)
			return true
		})
	}
}

func (v *view) recordDatabase(s *stripe, db int, cause Cause) {
	if db >= v.ks.o.Databases {
		return
	}
	if v.now == 0 { // a reload, whose time says nothing about the keys
		s.forgetRemovals()
	} else if l, limit := s.openRemovals(); l != nil {
		s.addRemoval(&l.queues[databaseQueue], uint64(db), Departure{cause, v.now}, limit)
	}
}

// KeyHistory is what a replica has recorded about a missing key.
type KeyHistory struct {
	Recording bool
	Since     int64     // ms; all later removals of the key from this stripe are recorded
	Last      Departure // the key's last recorded removal, if any
	Database  Departure // a flush or swap that may have removed the key after Last
}

// history returns the records of a key. They begin at its last release, because the last partition recorded the
// removals before it.
func (s *stripe) history(db int, hash uint64, key []byte) KeyHistory {
	h := s.recorded(db, hash, key)
	if at := s.ks.releasedAt(key); h.Recording && at != 0 {
		if h.Since = max(h.Since, at); h.Last.At < at {
			h.Last = Departure{}
		}
		if h.Database.At < at {
			h.Database = Departure{}
		}
	}
	return h
}

func (s *stripe) recorded(db int, hash uint64, key []byte) KeyHistory {
	r := &s.ks.removals
	if r.limit.Load() == 0 {
		return KeyHistory{}
	}
	h := KeyHistory{Recording: true, Since: max(r.began.Load(), s.forgotAt)}
	l := s.validRemovals()
	if l == nil {
		return h
	}
	prefix := 0
	if by := s.ks.o.Prefixer; by != nil {
		prefix, _ = r.prefixes.number(by, by.Prefix(l.masked[:], key), false)
	}
	if prefix >= 0 && l.queueOf[prefix] != 0 {
		q := &l.queues[l.queueOf[prefix]]
		h.Last, h.Since = l.last(q, hashInDatabase(hash, db)), max(h.Since, q.lostUntil)
	}
	if h.Last.Cause == causeMoved {
		h.Last, h.Since = Departure{}, max(h.Since, h.Last.At)
	}
	bulk := &l.queues[databaseQueue]
	if h.Since = max(h.Since, bulk.lostUntil); h.Last.At <= bulk.lostUntil { // a forgotten flush may have followed
		h.Last = Departure{}
	}
	if d := l.last(bulk, uint64(db)); d.At > h.Last.At || d.At == h.Last.At && h.Last.Cause != CauseFlushed {
		h.Database = d
	}
	return h
}

// FormerHistory returns the records from the stripe that stored a key before a colocation rule moved it, and the time
// by which it had moved. That time is 0 if the rules do not affect the key. Recording is false unless this node's
// replica of the former partition has applied the move.
func (ks *Keyspace) FormerHistory(db int, key []byte) (h KeyHistory, movedBy int64) {
	hash := ks.hashBy(nil, key)
	if hash == ks.hashBy(ks.Layout().In(db).Rules(), key) {
		return h, 0
	}
	s := &ks.stripes[ks.regions[layout.Durable].number(hash)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if ks.storedRules[s.partition()].Load().Match(key) {
		h = s.history(db, hash, key)
	}
	return h, ks.removals.movedAt.Load()
}

// PrefixRemovals counts the keys of a prefix that were removed since the records began.
type PrefixRemovals struct {
	Prefix           string
	DB               int
	Rule             bool // it covers all databases; Evicted is 0, because PrefixUse has the count
	Evicted, Expired int64
}

// RecordsRemovals reports whether removals are being recorded.
func (ks *Keyspace) RecordsRemovals() bool { return ks.removals.limit.Load() > 0 }

// EachPrefixRemovals visits the counts of a partition, once for each stripe and prefix. The stripe is locked meanwhile.
func (ks *Keyspace) EachPrefixRemovals(p int, visit func(PrefixRemovals)) {
	ks.eachOf(p, func(s *stripe) {
		for i := 0; i < len(s.prefixes) && s.prefixes[i].database == noDatabase; i++ {
			visit(PrefixRemovals{Prefix: s.prefixes[i].Name, Rule: true, Expired: s.prefixes[i].expired})
		}
		if l := s.validRemovals(); l != nil {
			for _, c := range l.counts {
				visit(PrefixRemovals{Prefix: ks.removals.prefixes.load().list[c.prefix].name, DB: int(c.db), Evicted: c.evicted, Expired: c.expired})
			}
		}
	})
}
