package store

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/layout"
)

// Libraries invalidate cached values through other keys: a set of names per tag, or a counter. Such a key is a record
// (entry.isRecord). If a record were evicted alone, invalidated values would stay valid. If it were never evicted,
// records would fill the cache. So a record is evicted only after all values that it could describe.
//
// A library uses a record when it creates a value that depends on it. A record is therefore free once its database
// has no value, in any partition, that was created before the record's last use plus a margin.
//
// The policy ranks records like any other key. When it names a record as the victim, the record is evicted if it is
// free and records take more than a third of the cache. Otherwise it is parked: it leaves the policy until its next
// use. While records exceed that share and enough of them are parked, the database with the most repeats these steps:
//
//  1. It gets a cutoff that is a little later than the last use of its least recently used record.
//  2. Sweeps evict the values that were created before the cutoff (sweep.go). They do so as memory is needed, and in
//     place of the policy's victims.
//  3. Once no partition has such a value, sweeps evict the records that have become free.
//
// All of these are ordinary evictions. Reads check nothing, and neither the log nor a snapshot holds a cutoff.
//
// A record that is still in use has no such past. If it must go, its database is cleared: the cutoff lies in the
// future, and each new value is evicted immediately until that time. This is the only case in which a value exists
// without its record, and DB.Get hides it meanwhile.

const (
	// recordShare: records are spared while they take at most 1/recordShare of the cache.
	recordShare = 3

	// parkedShare: a cutoff starts only if parked records take 1/parkedShare of the cache. Otherwise a few cold counters
	// beside a large leaderboard would cost many values, and free little.
	parkedShare = 16

	// growthShare: large unread records are evicted only after they have grown by 1/growthShare of the rest of the cache.
	growthShare = 4

	// cutoffMargin is how long, in ms, after its use of a record a library may create a value. It includes the
	// rounding of stamps.
	cutoffMargin = 1000 + stampUnit

	// A cutoff advances by 1/cutoffSteps of the oldest record's age. The margin grows by the same fraction, which
	// covers slow requests at little cost.
	cutoffSteps   = 32
	minCutoffStep = 2 * stampUnit

	// freshFor is how long, in ms, the absence of older values in a partition is trusted beyond its measurement.
	freshFor = 1000

	// valuesLinger is how long, in ms, a database whose last value is gone is still expected to get new ones.
	valuesLinger = 60_000

	// growingFor is how long, in ms, large unread records may take half of a full cache before they are evicted.
	growingFor = 10_000

	// maxCutoffLead is how far, in ms, a cutoff can be in the future. A later one predates a step of the clock.
	maxCutoffLead = 4 * cutoffMargin
)

// RecordUse describes the keys of a database that are evictable under a policy with records. Times are in ms.
type RecordUse struct {
	DB int // or the number of a quota; see quotastamps.go

	Values, Records int64 // bytes
	Parked, Growing int64 // parts of Records; see the classes of stamp

	OldestValue  int64 // no value was created earlier; math.MaxInt64 if there is none
	OldestRecord int64 // no record was last used earlier; likewise

	Wanted, Enforced int64 // the cutoffs that the measuring node knows; see cutoff
}

// AddRecordUses adds uses to sum, which has one element per database.
func AddRecordUses(sum, uses []RecordUse) []RecordUse {
	for _, u := range uses {
		i := slices.IndexFunc(sum, func(s RecordUse) bool { return s.DB == u.DB })
		if i < 0 {
			sum = append(sum, u)
			continue
		}

		s := &sum[i]
		s.Values, s.Records, s.Parked, s.Growing = s.Values+u.Values, s.Records+u.Records, s.Parked+u.Parked, s.Growing+u.Growing
		s.OldestValue, s.OldestRecord = min(s.OldestValue, u.OldestValue), min(s.OldestRecord, u.OldestRecord)
		s.Wanted, s.Enforced = max(s.Wanted, u.Wanted), max(s.Enforced, u.Enforced)
	}
	return sum
}

// Horizon returns the time before which all values of a partition are known, if it was measured at asOf. While the
// measurement is fresh, that is all of time. A value that it has missed is evicted by the enforced cutoff.
func Horizon(asOf, now int64) int64 {
	if asOf != 0 && now-asOf <= freshFor {
		return never
	}
	return asOf
}

// RecordScope is the part of the cache that one limit covers: a node's maxmemory, or a quota.
type RecordScope struct {
	Uses    []RecordUse
	Short   bool // memory must be freed now
	Starved bool // its policies have no victim, because only parked records are left
}

// RecordSurvey is the input of PlanCutoffs.
type RecordSurvey struct {
	Now     int64
	All     []RecordUse              // of all partitions
	Horizon [len(layout.Kinds)]int64 // by layout.Kind; the earliest Horizon of its partitions
	Scopes  []RecordScope
}

// cutoff is the state of one database on this node. Times are in ms.
type cutoff struct {
	wanted   atomic.Int64 // values that were created earlier are evicted first when memory is needed
	enforced atomic.Int64 // values that were created earlier are evicted immediately, because their records may be gone

	oldestValue atomic.Int64 // no partition has a value that was created earlier
	over        atomic.Bool  // records exceed their share, so a free victim is not parked
	release     atomic.Int64 // records that were last used earlier are evicted when memory is needed
	clearUntil  atomic.Int64 // until then, the database is clear and all records are free
	drains      atomic.Bool  // records of growingClass are evicted while it is clear

	// These fields are guarded by cutoffs.mu.
	clearing     bool // it waits for the eviction of its last old value
	valuesAt     int64
	growingSince int64
	growingFrom  int64 // bytes at growingSince
}

// cutoffs is the state of the rule on one node.
type cutoffs struct {
	databases []cutoff
	quotas    [quotaNumbers]atomic.Pointer[cutoff] // see cutoffOf
	usedAt    []atomic.Int64                       // by partition; see AssumeRecordsUsed

	recorded []atomic.Pointer[[]int] // by partition; see RecordDatabases

	records atomic.Bool // a record has had a stamp
	urgent  atomic.Bool // see CutoffIsUrgent

	// mu guards the fields below. Its holder never waits for a stripe.
	mu       sync.Mutex
	measured []stripeMeasurement
	survey   RecordSurvey // the buffers of a standalone node
	scoped   []RecordUse  // likewise

	evictions atomic.Uint32 // of a standalone node since plannedAt
	plannedAt atomic.Int64
	sweeping  atomic.Int32 // the stripe that a standalone node sweeps next, plus 1; 0: no sweep is due
}

func (ks *Keyspace) openCutoffs() {
	c := &ks.cutoffs
	c.databases, c.usedAt = make([]cutoff, ks.o.Databases), make([]atomic.Int64, len(ks.partitionSizes))
	c.recorded = make([]atomic.Pointer[[]int], len(c.usedAt))
	c.measured = make([]stripeMeasurement, len(ks.stripes))

	// An append-only file has no reads.
	ks.AssumeRecordsUsed(0, ks.clockTime())
}

// shiftCutoffs is called when the time of a partition is shifted. The next plan sets new cutoffs if any are needed.
func (ks *Keyspace) shiftCutoffs(p int, by int64) {
	ks.cutoffs.usedAt[p].Add(by)

	for i := range ks.cutoffs.databases {
		ks.cutoffs.databases[i].forget()
	}
	for i := range ks.cutoffs.quotas {
		if c := ks.cutoffs.quotas[i].Load(); c != nil {
			c.forget()
		}
	}
}

func (c *cutoff) forget() {
	c.wanted.Store(0)
	c.enforced.Store(0)
	c.oldestValue.Store(0)
	c.release.Store(0)
	c.clearUntil.Store(0)
}

func raise(n *atomic.Int64, to int64) {
	for old := n.Load(); old < to && !n.CompareAndSwap(old, to); {
		old = n.Load()
	}
}

// margin returns how long after a use of a record at the given time a value may depend on it.
func margin(at, now int64) int64 { return cutoffMargin + max(now-at, 0)/cutoffSteps }

// freeBefore returns the time of last use before which a record is free.
func (c *cutoff) freeBefore(now int64) int64 {
	oldest := c.oldestValue.Load()
	if oldest == never || c.isClear(now) {
		return never
	}
	return oldest - margin(oldest, now)
}

func (c *cutoff) isClear(now int64) bool {
	left := c.clearUntil.Load() - now
	return left > 0 && left <= maxCutoffLead
}

// noteValue is called for each value that gets a stamp.
func (ks *Keyspace) noteValue(db int, created int64) {
	c := ks.cutoffOf(db)
	if created < c.oldestValue.Load() {
		c.oldestValue.Store(created)
	}
	if created < c.enforced.Load() {
		ks.cutoffs.urgent.Store(true)
	}
}

// noteEvicted enforces the cutoff that the eviction of an entry implies, if it is a record. No value should be older,
// but one may be on its way, or return with a rollback.
func (s *stripe) noteEvicted(ix *index, handle uint32) {
	if !s.ks.cutoffs.records.Load() { // avoids waiting for the stamp
		return
	}

	st := s.stamps.of(handle)
	if st.class() == valueClass || ix.db < 0 {
		return
	}
	database, now, used := s.ks.cutoffOf(ix.db), s.time(), s.lastUse(st)
	c := database
	if quota := s.quotaIndex(s.heap.Bytes(handle)); quota != nil {
		c = s.ks.cutoffOf(quota.db)
	}

	// A database without values must be able to get its first one.
	limit := now
	if c.isClear(now) || database.isClear(now) {
		limit += cutoffMargin
	}
	raise(&c.enforced, min(used+cutoffMargin, limit))
}

// CutoffIsUrgent reports whether keys must be evicted for a cutoff although no memory is needed. It takes no lock.
func (ks *Keyspace) CutoffIsUrgent() bool { return ks.cutoffs.urgent.Load() }

// isCutOff reports whether an entry is a value whose record may be gone. Only a read that is not part of a log
// entry may ask, because replicas have different stamps.
func (s *stripe) isCutOff(handle uint32) bool {
	st := s.stamps.of(handle)
	return st.class() == valueClass && s.precedes(handle, func(c *cutoff) int64 { return c.enforced.Load() })
}

// mayBeFree reports whether the leader may be about to evict a record, as far as a follower can tell.
func (s *stripe) mayBeFree(handle uint32) bool {
	return s.precedes(handle, func(c *cutoff) int64 { return max(c.wanted.Load(), c.enforced.Load()) })
}

// precedes reports whether an entry has a stamp that is earlier than a time of its database or its quota.
func (s *stripe) precedes(handle uint32, timeOf func(*cutoff) int64) bool {
	st := s.stamps.of(handle)
	return st != 0 && slices.ContainsFunc(s.stampIndexes(new([2]*index), s.heap.Bytes(handle)), func(ix *index) bool {
		return st.time(s.time()) < timeOf(s.ks.cutoffOf(ix.home))
	})
}

// PlanCutoffs decides which values and records the next sweeps evict.
func (ks *Keyspace) PlanCutoffs(x *RecordSurvey) {
	ks.cutoffs.mu.Lock()
	defer ks.cutoffs.mu.Unlock()

	ks.planCutoffs(x)
}

func (ks *Keyspace) planCutoffs(x *RecordSurvey) {
	// The flag is cleared first, so that a value which arrives meanwhile sets it again.
	ks.cutoffs.urgent.Store(false)

	for _, u := range x.All {
		c := ks.cutoffOf(u.DB)
		if c == nil {
			continue
		}

		horizon := slices.Min(x.Horizon[:])
		if u.DB < firstQuota {
			horizon = x.Horizon[ks.Layout().KindIn(u.DB)]
		}
		c.observe(u, horizon, x.Now)
		c.plan(u.DB, x.Scopes, x.Now)
		c.continueClearing(horizon, x.Now)

		if enforced := c.enforced.Load(); u.OldestValue < enforced || x.Now < enforced || c.isClear(x.Now) {
			ks.cutoffs.urgent.Store(true)
		}
	}
}

// observe learns the state of a database in all partitions.
func (c *cutoff) observe(u RecordUse, horizon, now int64) {
	adopt := func(own *atomic.Int64, reported int64) {
		if own.Load() > now+maxCutoffLead {
			own.Store(0)
		}
		if reported <= now+maxCutoffLead {
			raise(own, reported)
		}
	}
	adopt(&c.wanted, u.Wanted)
	adopt(&c.enforced, u.Enforced)

	if u.Values > 0 {
		c.valuesAt = now
	}
	oldest := min(u.OldestValue, horizon)
	if c.valuesAt != 0 && now-c.valuesAt < valuesLinger {
		oldest = min(oldest, now)
	}
	c.oldestValue.Store(oldest)
}

// plan applies the rule to a database in each scope that contains it.
func (c *cutoff) plan(db int, scopes []RecordScope, now int64) {
	var covered, over, short bool
	var release, growing, rest int64

	for _, scope := range scopes {
		own, total, largest := scope.weigh(db)
		cache := total.Values + total.Records
		exceeds := own.Records > 0 && (scope.Starved || total.Records > cache/recordShare)
		covered, over = covered || own.Values+own.Records > 0, over || exceeds
		if !scope.Short || own.Records == 0 {
			continue
		}

		short = true
		if own.Values > 0 && own.Growing > cache/2 {
			growing, rest = own.Growing, cache-own.Growing
		}
		if !exceeds || own.Parked == 0 || own.OldestRecord == never {
			continue
		}

		next := own.OldestRecord + max((now-own.OldestRecord)/cutoffSteps, minCutoffStep)
		switch free := c.freeBefore(now); {
		case own.OldestRecord < free:
			release = max(release, min(next, free))
		case own.Records < largest:
		case scope.Starved && own.OldestRecord+cutoffMargin >= now:
			c.clearing = true
		case scope.Starved || total.Parked > cache/parkedShare:
			c.advance(next, now)
		}
	}

	// A standalone node plans for one limit at a time.
	if covered {
		c.over.Store(over)
		c.release.Store(release)
	}
	if short {
		c.watchGrowth(growing, rest, now)
	}
}

// weigh returns the use of one database, the sum of all, and the most bytes of records among those with a parked one.
func (scope *RecordScope) weigh(db int) (own, total RecordUse, largest int64) {
	for _, u := range scope.Uses {
		if u.DB == db {
			own = u
		}
		total.Values, total.Records, total.Parked = total.Values+u.Values, total.Records+u.Records, total.Parked+u.Parked
		if u.Parked > 0 {
			largest = max(largest, u.Records)
		}
	}
	return own, total, largest
}

// advance sets the cutoff that frees the records last used before a time, unless the previous cutoff is unfinished.
func (c *cutoff) advance(usedBefore, now int64) {
	if c.oldestValue.Load() >= c.wanted.Load() {
		raise(&c.wanted, min(usedBefore+margin(usedBefore, now), now))
	}
}

// watchGrowth clears a database whose tag sets only grow. They are always in use, so no policy would name them
// before it had evicted every value of every database. growing is their size if that is over half of the cache, or 0.
// A large set that leaves the rest of the cache about its size is kept.
func (c *cutoff) watchGrowth(growing, rest, now int64) {
	switch {
	case growing == 0:
		c.growingSince = 0
	case c.growingSince == 0:
		c.growingSince, c.growingFrom = now, growing
	case now-c.growingSince >= growingFor && growing-c.growingFrom > rest/growthShare:
		c.growingSince, c.clearing = 0, true
		c.drains.Store(true)
	}
}

// continueClearing keeps the enforced cutoff ahead of the time until the old values are gone, and then frees all
// records for a moment. It gives up if a partition cannot take part, because no record could be freed.
func (c *cutoff) continueClearing(horizon, now int64) {
	switch {
	case c.clearing && horizon == never:
		raise(&c.enforced, now+cutoffMargin)
		if c.oldestValue.Load() >= now-cutoffMargin/2 {
			c.clearing = false
			c.clearUntil.Store(now + cutoffMargin)
		}
	case !c.isClear(now):
		c.clearing = false
		c.drains.Store(false)
	}
}
