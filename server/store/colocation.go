package store

import (
	"bytes"
	"iter"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/layout"
)

// A colocated key is stored in the stripes of the last partition. The replicas of a node apply a new rule at different
// times, so each partition has the rules by which its keys are stored, and a view that is restricted to it uses those.
// All other views use the node's rules. Rules change only while their stripes are locked.

type rulesCell = atomic.Pointer[layout.Rules]

// SetRules sets the rules by which the node routes keys.
func (ks *Keyspace) SetRules(r *layout.Rules) { ks.View().SetRules(r) }

// StoreByNodeRules gives all partitions the node's rules, for keys that are loaded before any log exists.
func (ks *Keyspace) StoreByNodeRules() {
	db := ks.View()
	for p := range ks.Layout().Durable().All() {
		db.RestrictTo(p)
		db.SetRules(ks.rules.Load())
	}
}

// SetRules sets the rules of the partition to which the view is restricted. It moves no key.
func (db *DB) SetRules(r *layout.Rules) {
	db.LockAll()
	defer db.Unlock()
	if r != nil && !r.Equal(db.v.rules.Load()) {
		db.v.ks.removals.movedAt.Store(db.v.ks.clockTime())
	}
	db.v.rules.Store(r)
	if ks := db.v.ks; db.v.rules == &ks.rules {
		ks.current.Store(ks.Layout().WithDurable(ks.Layout().Durable().With(r)))
	}
}

// WithRules calls f while only this view uses other rules. The view must hold all its stripes.
func (db *DB) WithRules(r *layout.Rules, f func()) {
	shared := db.v.rules
	defer func() { db.v.rules = shared }()
	db.v.rules = new(rulesCell)
	db.v.rules.Store(r)
	f()
}

// Layout returns the layout of the view's keys, with the view's rules.
func (db *DB) Layout() layout.Layout {
	r := db.v.region()
	return db.v.ks.Layout().Of(r.kind).With(db.v.rulesIn(r))
}

// rulesIn returns the view's rules in its region. The cache has none.
func (v *view) rulesIn(r *region) *layout.Rules {
	if r.kind == layout.Cache {
		return nil
	}
	return v.rules.Load()
}

// IsStray reports whether the view stores a key in another stripe than the node expects. That happens while a replica
// applies entries from before a move. Clients must not hear of changes to such a key.
func (db *DB) IsStray(key []byte) bool {
	ks, r := db.v.ks, db.v.region()
	own, node := db.v.rulesIn(r), ks.Layout().In(db.v.main.n)
	return r.kind != node.Kind() || own != node.Rules() && ks.hashBy(own, key) != ks.hashBy(node.Rules(), key)
}

// isStray is DB.IsStray for a key in this stripe.
func (s *stripe) isStray(db int, key []byte) bool {
	ks, node := s.ks, s.ks.Layout().In(db)
	if !ks.layout.Partitioned() || node.Kind() == s.region().kind && ks.storedRules[s.partition()].Load() == node.Rules() {
		return false
	}
	return ks.stripeIn(db, key) != s
}

// mayHoldKeyTwice reports whether a partition stores keys by other rules than the last one. All stripes must be locked.
func (ks *Keyspace) mayHoldKeyTwice() bool {
	last := ks.Layout().Durable().Last()
	for p := range last {
		if !ks.storedRules[p].Load().Equal(ks.storedRules[last].Load()) && ks.of(p)[0].dataset > 0 && ks.of(last)[0].dataset > 0 {
			return true
		}
	}
	return false
}

// hashBy returns the hash of a key, whose top bits select its stripe under the given rules.
func (ks *Keyspace) hashBy(r *layout.Rules, key []byte) uint64 {
	if r.Match(key) {
		return ks.hash.sum(key) | ks.hash.lastPartition()
	}
	return ks.hash.sum(key)
}

func (v *view) sum(key []byte) uint64 { return v.ks.hashBy(v.rulesIn(v.region()), key) }

// sum returns the hash of a key that is stored in this stripe.
func (s *stripe) sum(key []byte) uint64 {
	if s.inCache() {
		return s.ks.hash.sum(key)
	}
	return s.ks.hash.sum(key) | uint64(s.number)<<(64-s.ks.bits)
}

// EntryName identifies a key or a mirror mark.
type EntryName struct {
	DB    int
	Key   []byte
	Mark  bool
	Bytes int64 // in the dataset

	Evictable bool // by the policy of its rule or the node
}

// Misplaced yields the entries of the view that the given rules would store in another stripe. See Entries.
func (db *DB) Misplaced(r *layout.Rules) iter.Seq[[]EntryName] {
	ks, own := db.v.ks, db.v.rules.Load()
	return db.Entries(func(key []byte) bool {
		return r.Match(key) != own.Match(key) && ks.hashBy(r, key) != ks.hashBy(own, key)
	})
}

// Entries yields the view's keys and marks that match, including expired and hidden ones, in batches that may be empty.
// No stripe is locked while it yields.
func (db *DB) Entries(match func(key []byte) bool) iter.Seq[[]EntryName] {
	return func(yield func([]EntryName) bool) {
		v, batch := db.v, []EntryName(nil)
		for i := v.lo; i < v.hi; i++ {
			for n := range min(v.ks.indexes(), v.ks.stagesDB()) {
				for from := uint64(0); from < 1<<32; {
					v.step(i, func(s *stripe) { batch, from = s.appendEntries(batch[:0], n, from, match) })
					if !yield(batch) {
						return
					}
				}
			}
		}
	}
}

// appendEntries appends the matching entries of one segment of index n, and returns where the next segment begins.
func (s *stripe) appendEntries(batch []EntryName, n int, from uint64, match func([]byte) bool) ([]EntryName, uint64) {
	if s.dbs[n] == nil {
		return batch, 1 << 32
	}
	name := EntryName{DB: n, Mark: s.ks.isMarks(n)}
	if name.Mark {
		name.DB -= s.ks.o.Databases
	}
	next := s.dbs[n].nextEntries(from, func(_, handle uint32) bool {
		if e := entry(s.heap.Bytes(handle)); match(s.key(e)) {
			name.Key, name.Bytes = bytes.Clone(s.key(e)), s.charge(e)
			name.Evictable = !name.Mark && s.schemeFor(name.DB, name.Key).covers(e)
			batch = append(batch, name)
		}
		return true
	})
	return batch, next
}

// IsEvictable reports whether a key exists and is evictable now.
func (db *DB) IsEvictable(name EntryName) bool {
	db.LockKey(name.Key)
	defer db.Unlock()
	s, hash := db.v.stripeOf(name.Key)
	handle, e := s.findEntry(s.dbs[name.DB], hash, name.Key)
	return handle != 0 && s.schemeFor(name.DB, name.Key).covers(e)
}

// DropEntry deletes an entry whose stripe is locked, and reports no event.
func (db *DB) DropEntry(name EntryName) {
	if name.Mark {
		name.DB += db.Databases()
	}
	s, hash := db.v.stripeOf(name.Key)
	if handle, e := s.findEntry(s.dbs[name.DB], hash, name.Key); handle != 0 && e.leased() { // an invalidated entry does not move
		s.recordRemoval(s.dbs[name.DB], e, hash, Departure{causeMoved, s.ks.clockTime()})
	}
	s.endCopies()
	s.dropKey(name.DB, name.Key)
}
