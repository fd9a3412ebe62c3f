package store

import (
	"math/bits"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/store/heap"
)

// DB is one caller's view of a database: what is selected, the time of the
// call, and the locks held. A view belongs to one session or worker and is not
// safe for two goroutines.
type DB struct {
	v *view
	n int
}

// instant is the time of a call.
type instant struct {
	now    int64 // ms
	cutoff int64 // what expires until then is gone; see ExpiryCutoff
	access int64 // recorded as the last use of a key; see Options.Clock
}

// view is what a DB and its At share.
type view struct {
	ks    *Keyspace
	rules *rulesCell // see colocation.go
	main  DB
	other DB
	marks DB // see Mark
	instant
	ttlStart  int64 // see SetTTLStart
	version   uint8 // see SetVersion
	noTouch   bool
	loading   bool // see SetLoading
	wrote     bool
	evictsFor Cause // see SetEvictionCause
	sweep     Sweep // see SetSweep
	created   stamp // see SetCreated
	lookups   lookupState
	sampled   heldAccesses

	follower followerRead
	expiry   expiryWatch
	consumed byte // everRead after Consume, otherwise 0

	one  *stripe // locked by LockKey
	key  []byte  // the key it was locked for
	hash uint64  // its hash
	many bool    // locked by LockKeys or LockAll: those in held
	held []uint64

	lo, hi int     // the stripes that whole-database methods look at; see Only
	only   int     // the partition that they are; -1: they are all
	within *region // of that partition, or nil

	removedHidden []hiddenKey // see EachRemovedHidden

	digits  [2][20]byte // where integers are formatted, in turns
	scratch uint8
	plain   *plainBuffers // nil unless a value was decompressed since the last Unlock
	pending pendingValues

	opened bool // Items were given out since the last Unlock: nothing may move
	turn   uint8
	items  *[items]Item
}

// View returns a new view, on database 0.
func (ks *Keyspace) View() *DB {
	v := &view{ks: ks, rules: &ks.rules, held: make([]uint64, (len(ks.stripes)+63)/64), hi: len(ks.stripes), only: -1}
	v.main.v, v.other.v = v, v
	return &v.main
}

// Select changes the database.
func (db *DB) Select(n int) { db.n = n }

// Index is the selected database.
func (db *DB) Index() int { return db.n }

// Keyspace is what the view is of.
func (db *DB) Keyspace() *Keyspace { return db.v.ks }

// Databases is how many databases there are.
func (db *DB) Databases() int { return db.v.ks.o.Databases }

// At returns a view of another database with the same locks and clock, good
// until the next At.
func (db *DB) At(n int) *DB {
	if n == db.n {
		return db
	}
	db.v.other.n = n
	return &db.v.other
}

// Begin starts a call at a time in ms, by which its expiry is judged. noTouch
// says that reading marks no access.
func (db *DB) Begin(now int64, noTouch bool) {
	db.v.now, db.v.noTouch, db.v.wrote, db.v.opened = now, noTouch, false, false
	db.v.consumed = 0
	db.v.cutoff = ExpiryCutoff(db.Version(), now)
	if db.v.access = now; now == 0 && db.v.ks.o.Clock != nil {
		db.v.access = db.v.ks.o.Clock()
	}
}

// Now is the time of the call in ms.
func (db *DB) Now() int64 { return db.v.now }

// ExpiryCutoff is the last millisecond of which the expiries count in this call.
func (db *DB) ExpiryCutoff() int64 { return db.v.cutoff }

// SetVersion has calls through this view mean what they mean in entries of a version
// (protocol.LatestEntryVersion); 0: of the keyspace's.
func (db *DB) SetVersion(v uint8) { db.v.version = v }

// Version is the version of entries whose meaning holds in this view.
func (db *DB) Version() uint8 {
	if v := db.v.version; v != 0 {
		return v
	}
	return db.v.ks.Version()
}

// ExpiryCutoff is the last millisecond of which the expiries count at a time, by the rules of
// a version.
func ExpiryCutoff(version uint8, now int64) int64 {
	if version == 1 {
		return now
	}
	return now - 1
}

// Wrote tells whether the keyspace was changed through this view since Begin.
func (db *DB) Wrote() bool { return db.v.wrote }

// routing is all that decides the stripe of a view's key. It changes only while those stripes are locked.
type routing struct {
	rules  *layout.Rules
	layout *layout.Cluster
}

func (v *view) routing() routing { return routing{v.rules.Load(), v.ks.Layout()} }

// LockKey locks the stripe of a key. The key's bytes must stay as they are
// until Unlock.
func (db *DB) LockKey(key []byte) {
	v, was, r := db.v, db.v.routing(), db.v.within
	if r == nil {
		r = &v.ks.regions[was.layout.KindIn(v.main.n)]
	}
	if v.hash = v.ks.hash.sum(key); was.rules != nil && r.kind == layout.Durable && was.rules.Match(key) { // hashBy would not be inlined
		v.hash |= v.ks.hash.lastPartition()
	}
	v.key = key
	v.one = &v.ks.stripes[r.number(v.hash)]
	if v.one.mu.Lock(); v.routing() != was { // the key may have moved
		v.one.mu.Unlock()
		db.LockKey(key)
	}
}

// LockKeys locks the stripes of some keys, in the order of all locks.
func (db *DB) LockKeys(keys [][]byte) {
	if len(keys) == 1 {
		db.LockKey(keys[0])
		return
	}
	v, was := db.v, db.v.routing()
	for _, key := range keys {
		i := v.stripeNumber(key)
		v.held[i/64] |= 1 << (i % 64)
	}
	if v.lockHeld(); v.routing() != was {
		v.unlockHeld()
		db.LockKeys(keys)
	}
}

// TryLockKeys is LockKeys that does not wait. If a stripe is busy, it locks nothing and returns false.
func (db *DB) TryLockKeys(keys [][]byte) bool {
	v, was := db.v, db.v.routing()
	for _, key := range keys {
		i := v.stripeNumber(key)
		if s := &v.ks.stripes[i]; !v.holds(s, i) && !s.mu.TryLock() {
			v.unlockHeld()
			return false
		}
		v.held[i/64] |= 1 << (i % 64)
	}
	if v.many = true; v.routing() != was {
		v.unlockHeld()
	}
	return v.many
}

// TryWithKey calls read with one more key locked, and reports whether it did. It does not wait for a busy stripe,
// which would violate the lock order.
func (db *DB) TryWithKey(key []byte, read func()) bool {
	v, i := db.v, db.v.stripeNumber(key)
	if s := &v.ks.stripes[i]; !v.holds(s, i) {
		if !s.mu.TryLock() {
			return false
		}
		v.held[i/64] |= 1 << (i % 64)
		defer func() {
			v.held[i/64] &^= 1 << (i % 64)
			s.endCopies()
			s.mu.Unlock()
		}()
	}
	read()
	return true
}

// LockAll locks all stripes, or those of the partition that Only named.
func (db *DB) LockAll() {
	v := db.v
	for i := v.lo; i < v.hi; i++ {
		v.held[i/64] |= 1 << (i % 64)
	}
	v.lockHeld()
}

func (v *view) lockHeld() {
	v.many = true
	for w, set := range v.held {
		for ; set != 0; set &= set - 1 {
			v.ks.stripes[w*64+bits.TrailingZeros64(set)].mu.Lock()
		}
	}
}

// Unlock releases what is locked. It then compresses the values that a replay or load has written.
func (db *DB) Unlock() {
	v := db.v
	if len(v.sampled.list) > 0 {
		v.finishAccesses()
	}
	v.opened = false
	if v.plain != nil {
		plainBufferPool.Put(v.plain)
		v.plain = nil
	}
	if s := v.one; s != nil {
		v.one, v.key = nil, nil
		s.endCopies()
		s.mu.Unlock()
	}
	if v.many {
		v.unlockHeld()
	}
	if len(v.pending.list) > 0 {
		v.compressPending()
	}
}

func (v *view) unlockHeld() {
	v.many = false
	for w, set := range v.held {
		for ; set != 0; set &= set - 1 {
			s := &v.ks.stripes[w*64+bits.TrailingZeros64(set)]
			s.endCopies()
			s.mu.Unlock()
		}
		v.held[w] = 0
	}
}

// holds tells whether the view has a stripe locked.
func (v *view) holds(s *stripe, i int) bool {
	return v.one == s || v.held[i/64]>>(i%64)&1 != 0
}

// step runs f on the i-th stripe under its lock, taken here if it is not held.
func (v *view) step(i int, f func(s *stripe)) {
	s := &v.ks.stripes[i]
	if !v.holds(s, i) {
		s.mu.Lock()
		defer s.mu.Unlock()
	}
	f(s)
}

// eachStripe runs f on all stripes in turn.
func (v *view) eachStripe(f func(s *stripe)) {
	for i := v.lo; i < v.hi; i++ {
		v.step(i, f)
	}
}

// hashOf returns a key's hash; that of the locked key is known.
func (v *view) hashOf(key []byte) uint64 {
	if v.isLockedKey(key) {
		return v.hash
	}
	return v.sum(key)
}

func (v *view) stripeNumber(key []byte) int { return v.region().number(v.sum(key)) }

// stripeOf returns a key's stripe and hash.
func (v *view) stripeOf(key []byte) (*stripe, uint64) {
	if v.isLockedKey(key) {
		return v.one, v.hash
	}
	hash := v.sum(key)
	return v.stripe(hash), hash
}

// isLockedKey tells whether LockKey was called with this very slice.
func (v *view) isLockedKey(key []byte) bool {
	return len(key) > 0 && len(key) == len(v.key) && &key[0] == &v.key[0]
}

// lookup finds a key that is not expired.
func (db *DB) lookup(key []byte) (s *stripe, handle uint32, hash uint64) {
	s, handle, hash, _ = db.lookupEntry(key)
	return s, handle, hash
}

// lookupEntry is lookup that returns the entry, too.
func (db *DB) lookupEntry(key []byte) (s *stripe, handle uint32, hash uint64, e entry) {
	s, hash = db.v.stripeOf(key)
	handle, e = db.find(s, hash, key)
	if handle != 0 && db.isAbsent(s, handle, e) {
		handle = 0
	}
	return s, handle, hash, e
}

// at returns the Value of a handle, none for 0.
func (db *DB) at(s *stripe, handle uint32) (Value, bool) {
	if handle == 0 {
		return Value{}, false
	}
	return Value{db.v, s, heap.Lend(s.heap.Bytes(handle), handle)}, true
}

// Get finds a key for a reading command: a hit or miss is counted and the
// access marked. An expired key is absent, but stays for ExpireStep.
func (db *DB) Get(key []byte) (Value, bool) {
	s, handle, hash, e := db.lookupEntry(key)
	if s.ks.CutoffIsUrgent() && handle != 0 && db.v.readsAlone() && s.isCutOff(handle) {
		handle = 0
	}
	db.v.noteRead(s, db.n, key, handle != 0)
	db.v.countLookup(s, db.n, key, handle != 0, true)
	if s.ks.taps.want(hash) {
		db.holdRead(hash, key, handle != 0, false)
	}
	if handle == 0 {
		return Value{}, false
	}
	e[4] |= everRead
	return db.touched(s, handle, hash, e)
}

// GetNoTouch is Get without marking the access, for TTL, TYPE, OBJECT and the like.
func (db *DB) GetNoTouch(key []byte) (Value, bool) {
	s, handle, hash := db.lookup(key)
	db.v.countLookup(s, db.n, key, handle != 0, false)
	if s.ks.taps.want(hash) {
		db.holdRead(hash, key, handle != 0, true)
	}
	return db.at(s, handle)
}

// GetForWrite finds a key for a writing command: the access is marked, nothing is
// counted.
func (db *DB) GetForWrite(key []byte) (Value, bool) {
	s, handle, hash, e := db.lookupEntry(key)
	if handle == 0 {
		return Value{}, false
	}
	e[4] |= db.v.consumed
	return db.touched(s, handle, hash, e)
}

// Peek finds a key and leaves no trace.
func (db *DB) Peek(key []byte) (Value, bool) {
	s, handle, _ := db.lookup(key)
	return db.at(s, handle)
}

func (db *DB) touched(s *stripe, handle uint32, hash uint64, e entry) (Value, bool) {
	if !db.v.noTouch {
		db.v.touchEntry(s, handle, e, hash)
		if db.v.now == 0 {
			e.setClock(db.v.access)
		}
	}
	return Value{db.v, s, heap.Lend(e, handle)}, true
}

// Len is the number of keys, expired ones that are not yet removed included.
func (db *DB) Len() (n int) {
	db.v.eachStripe(func(s *stripe) {
		if ix := s.dbs[db.n]; ix != nil {
			n += ix.keys
		}
	})
	return n
}
