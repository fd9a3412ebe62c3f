package store

import (
	"slices"
	"strconv"

	"github.com/cachedserver/cached/server/store/heap"
	"github.com/cachedserver/cached/server/value"
)

// Inspection describes a key on one replica.
type Inspection struct {
	Exists bool
	Hidden bool // only the read-through commands see it

	// The following fields are set if the key exists or is hidden.
	Kind      Kind
	Bytes     int64
	Length    int64 // see KeyInfo.Length
	ExpireAt  int64
	Evictable bool // its policy may choose it

	Rule    *Prefix // that sets its policy, or else its longest prefix; nil if none applies
	Policy  string
	History KeyHistory // of a missing key
	Mark    Mark       // zero unless the key is or was mirrored
}

// Inspect describes a key without marking an access. It searches all records of the key's prefix in one stripe.
func (ks *Keyspace) Inspect(n int, key []byte, now int64) Inspection {
	db := ks.View()
	db.Select(n)
	db.Begin(now, true)
	db.LockKey(key)
	defer db.Unlock()
	s, hash := db.v.stripeOf(key)
	sc := s.schemeFor(n, key)
	in := Inspection{Rule: s.ledger.Load().PrefixOf(key), Policy: sc.name}
	if _, h := s.prefixes.match(n, key); h != nil {
		rules := s.ledger.Load().Prefixes()
		if i := slices.IndexFunc(rules, func(p Prefix) bool { return p.Name == h.Name }); i >= 0 {
			in.Rule = &rules[i]
		}
	}

	if db.KeepsMarks() {
		in.Mark, _ = db.Mark(key)
	}

	switch handle, e := s.findEntry(s.dbs[n], hash, key); {
	case handle == 0:
		in.History = s.history(n, hash, key)
	case e.expired(db.v.cutoff):
		in.History = KeyHistory{Recording: true, Since: e.expireAt(), Last: Departure{CauseExpired, e.expireAt()}}
	case !e.leased() && s.isAbsent(handle, e, db.v.instant):
		h := value.OpenHash(db.v.item(s, handle), nil)
		in.History = KeyHistory{Recording: true, Since: h.NextExpiry(), Last: Departure{CauseExpired, h.NextExpiry()}}
	default:
		in.Hidden = s.isAbsent(handle, e, db.v.instant)
		in.Exists, in.Kind, in.Bytes, in.Length = !in.Hidden, e.kind(), s.charge(e), s.length(handle)
		in.ExpireAt, in.Evictable = Value{db.v, s, heap.Lend(e, handle)}.ExpireAt(), sc.covers(e)
	}
	return in
}

// schemeFor returns the eviction policy that applies to a key.
func (s *stripe) schemeFor(db int, key []byte) *scheme {
	if _, h := s.prefixes.match(db, key); h != nil {
		return h.scheme
	}
	return s.scheme
}

// length returns the number of elements of a collection, the bytes of a string, or -1 for other kinds.
func (s *stripe) length(handle uint32) int64 {
	e := entry(s.heap.Bytes(handle))
	it, n := &Item{v: &s.wakerView, s: s, handle: handle}, -1
	switch e.kind() {
	case String:
		switch stored := s.value(e); {
		case e[0]&formBits == intString:
			return int64(len(strconv.FormatInt(decodeInt(stored), 10)))
		case e.compressed():
			n = plainLen(stored) - leaseLen(stored, e.leased())
		default:
			n = len(stored) - leaseLen(stored, e.leased())
		}
	case List:
		n = new(value.OpenList(it, nil)).Len()
	case Set:
		n = new(value.OpenSet(it, nil)).Len()
	case ZSet:
		n = new(value.OpenZSet(it, nil)).Len()
	case Hash:
		n = new(value.OpenHash(it, nil)).Len()
	case Stream:
		n = new(value.OpenStream(it, nil)).Len()
	}
	return int64(n)
}
