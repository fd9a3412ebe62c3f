package store

import (
	"math"

	"github.com/cachedserver/cached/server/value"
)

// heldAccesses are the sampled accesses that a view has not yet passed to the taps. It holds them
// until Unlock, when the size of a written value is known, or until EndLookups, which may retract them.
type heldAccesses struct {
	list     []heldAccess
	keys     []byte
	measured int // accesses whose size is final
}

type heldAccess struct {
	Access
	from, to  int  // of the name in keys
	protected bool // see TapOptions.EvictableOnly
}

// A view that holds more than this publishes early, so that a long script needs limited memory.
const (
	maxHeldAccesses = 256
	maxHeldKeyBytes = 16 << 10
)

// sample reports an access to the taps if they want its key. The key's stripe must be locked.
func (db *DB) sample(kind AccessKind, hash uint64, key []byte) {
	if db.v.ks.taps.want(hash) {
		db.hold(kind, hash, key)
	}
}

// hold adds an access to the view and returns it. It returns nil if the access is not to be reported.
func (db *DB) hold(kind AccessKind, hash uint64, key []byte) *Access {
	v, h := db.v, &db.v.sampled
	if v.lookups.muted || v.loading || v.now == 0 || v.ks.isMarks(db.n) {
		return nil
	}
	if n := len(h.list); kind == AccessWrite && v.wrote && n > h.measured {
		if last := &h.list[n-1]; last.Kind == kind && last.Hash == hash && int(last.DB) == db.n {
			return nil // one command writes the key in several steps
		}
	}
	if v.measureWrites(); len(h.list) >= maxHeldAccesses || len(h.keys) >= maxHeldKeyBytes {
		v.releaseAccesses(true)
	}
	partition := v.stripe(hash).partition()
	a := Access{Kind: kind, Hash: hash, Time: v.now, DB: int32(db.n), Partition: int16(partition)}
	protected := kind != AccessFlush && v.ks.Evicts() && v.stripe(hash).schemeFor(db.n, key).kind == ""
	h.list = append(h.list, heldAccess{a, len(h.keys), len(h.keys) + len(key), protected})
	h.keys = append(h.keys, key...)
	return &h.list[len(h.list)-1].Access
}

// holdRead is hold for a hit or a miss.
func (db *DB) holdRead(hash uint64, key []byte, hit, passive bool) {
	s, kind := db.v.stripe(hash), AccessMiss
	handle, e := s.findEntry(s.dbs[db.n], hash, key)
	if hit {
		kind = AccessHit
	} else if handle != 0 && e.leased() && value.LeaseFilled(s.value(e)) && !s.current(s.value(e)) {
		db.hold(AccessDelete, hash, key) // invalidating a tag does not visit its keys
	}
	if a := db.hold(kind, hash, key); a != nil {
		if a.Passive = passive || db.v.noTouch; hit && handle != 0 {
			s.describeAccess(a, e)
		}
	}
}

// sampleFlush reports that database n is emptied, or all databases if n is -1.
func (db *DB) sampleFlush(n int) {
	if !db.v.ks.taps.want(0) {
		return
	}
	if a := db.hold(AccessFlush, 0, nil); a != nil {
		a.DB, a.Partition = int32(n), int16(db.v.only)
		db.v.finishAccesses()
	}
}

func (s *stripe) describeAccess(a *Access, e entry) {
	a.Size, a.Expire = uint32(min(s.charge(e), math.MaxUint32)), e.expireAt()
	if e.leased() {
		a.Expire = value.LeaseFresh(s.value(e))
	}
}

// measureWrites fills in the size and expiry time of the held writes. A write that left no
// readable value, such as the claim of a lease, keeps the size 0.
func (v *view) measureWrites() {
	h := &v.sampled
	for ; h.measured < len(h.list); h.measured++ {
		a := &h.list[h.measured]
		s := &v.ks.stripes[v.ks.regionOf(int(a.Partition)).number(a.Hash)]
		if !a.writes() || !v.holds(s, s.number) {
			continue
		}
		handle, e := s.findEntry(s.dbs[a.DB], a.Hash, h.keys[a.from:a.to])
		if handle != 0 && !(e.leased() && s.hidden(e, a.Time)) {
			s.describeAccess(&a.Access, e)
		}
	}
}

func (a *Access) writes() bool { return a.Kind == AccessWrite || a.Kind == AccessExpire }

// finishAccesses completes the held accesses, and publishes them unless they may still be retracted.
func (v *view) finishAccesses() {
	if v.measureWrites(); !v.lookups.tentative {
		v.releaseAccesses(true)
	}
}

// releaseAccesses publishes or discards the held accesses.
func (v *view) releaseAccesses(publish bool) {
	h := &v.sampled
	v.measureWrites()
	for _, t := range v.ks.taps.all() {
		for i := range h.list {
			if a := &h.list[i]; publish && (a.Size > 0 || !a.writes()) && !(a.protected && t.o.EvictableOnly) {
				t.add(a.Access, h.keys[a.from:a.to])
			}
		}
	}
	if cap(h.keys) > 2*maxHeldKeyBytes {
		h.keys = nil
	}
	*h = heldAccesses{list: h.list[:0], keys: h.keys[:0]}
}
