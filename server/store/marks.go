package store

import (
	"cmp"
	"encoding/binary"

	"github.com/cachedserver/cached/protocol/pack"
)

// A key that other clusters have a copy of has a Mark: when it was changed last, and by
// which cluster. A key that was deleted leaves its Mark behind, so that an older write of
// another cluster does not bring it back.
//
// Marks lie as entries of their own, under the name of their key and so in its stripe, in a
// second index for each database, numbered behind those that users have; one more has the marks of
// tags, as if they were keys of a database that comes after the last (Databases). Snapshots,
// rollbacks, comparisons of replicas and the count of memory know them as entries; no
// eviction policy does, and no command sees them. Only keyspaces with partitions have any.
//
// Price: as much as the key's name and some 70 bytes.

// Mark is what is known of the last change of a key. Stamp, Tick and Writer identify the version of its value.
type Mark struct {
	Stamp  int64  // in ms, and at least that of the mark before: the larger one wins
	Tick   uint64 // orders the versions with one Stamp
	Writer uint64 // the cluster that wrote the version
	Order  uint64 // place among the changes of the partition; 0: it came from another cluster
	Wrong  uint64 // the same of the last change by which copies elsewhere were wrong: of any but a fill

	// Touched is when any cluster last changed only the TTL of this version, in µs; 0: never.
	Touched int64

	Outlives bool // the mark expires later than its key, and is counted among those of deleted keys
	Held     bool // it does not expire until all mirrors have confirmed it; Outlives then says that the change ends the key
}

const (
	markLen    = 33 // without Tick and Touched, which earlier releases lack
	maxMarkLen = markLen + 2*binary.MaxVarintLen64

	markOutlives, markHeld = 1, 2
)

// Newer tells whether a change with mark m wins over one with mark other.
func (m Mark) Newer(other Mark) bool {
	return cmp.Or(cmp.Compare(m.Stamp, other.Stamp), cmp.Compare(m.Tick, other.Tick), cmp.Compare(m.Writer, other.Writer),
		cmp.Compare(m.Touched, other.Touched)) > 0
}

// SameVersion reports whether two marks belong to the same write, whatever happened to its TTL afterwards.
func (m Mark) SameVersion(other Mark) bool {
	return m.Stamp == other.Stamp && m.Tick == other.Tick && m.Writer == other.Writer
}

// Append appends the encoding that ReadMark reads.
func (m Mark) Append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(m.Stamp))
	b = binary.LittleEndian.AppendUint64(b, m.Writer)
	b = binary.LittleEndian.AppendUint64(b, m.Order)
	b = binary.LittleEndian.AppendUint64(b, m.Wrong)

	var flags byte
	if m.Outlives {
		flags |= markOutlives
	}
	if m.Held {
		flags |= markHeld
	}
	b = append(b, flags)

	if m.Tick == 0 && m.Touched == 0 {
		return b
	}
	return pack.AppendUvarints(b, m.Tick, uint64(m.Touched))
}

// ReadMark reads what a snapshot has as the value of a mark.
func ReadMark(b []byte) (m Mark, ok bool) {
	if len(b) < markLen {
		return m, false
	}
	m = Mark{Stamp: int64(u64(b)), Writer: u64(b[8:]), Order: u64(b[16:]), Wrong: u64(b[24:]),
		Outlives: b[32]&markOutlives != 0, Held: b[32]&markHeld != 0}

	d := pack.Reader{Rest: b[markLen:]}
	if d.More() {
		m.Tick, m.Touched = d.Uvarint(), int64(d.Uvarint())
	}
	return m, !d.Bad && !d.More()
}

// MarkKeeper is the part of a partition's replicated state that another cluster's changes depend on.
type MarkKeeper interface {
	// Forgotten returns 0 unless the key may have been deleted without a tombstone. Otherwise it returns the time of the
	// last such deletion, and whether a mirror has yet to confirm it.
	Forgotten(key []byte) (until int64, unconfirmed bool)
	// Conflict is told of a local change that another cluster's change replaces, with the key's stripe locked.
	// If was is zero, that change creates a key whose deletion may have been forgotten.
	Conflict(db int, key []byte, was Mark)
}

// SetMarkKeepers sets the keeper of each partition. It must be called before any key has a mark.
func (ks *Keyspace) SetMarkKeepers(keepers []MarkKeeper) { ks.markKeepers = keepers }

// MarkKeeper returns the keeper of a key's partition, or nil.
func (db *DB) MarkKeeper(key []byte) MarkKeeper {
	if keepers := db.v.ks.markKeepers; keepers != nil {
		return keepers[db.Layout().Of(key)]
	}
	return nil
}

// isMarks tells whether a database is an index of marks.
func (ks *Keyspace) isMarks(db int) bool { return db >= ks.o.Databases }

// MarkedDatabase is the database whose marks a record of a snapshot is of.
func (sn *Snapshot) MarkedDatabase(db int) (n int, marks bool) {
	if !sn.ks.isMarks(db) {
		return db, false
	}
	return db - sn.ks.o.Databases, true
}

// indexes is how many indexes a stripe may have.
func (ks *Keyspace) indexes() int {
	if ks.layout.Partitioned() {
		return ks.stagesDB() + 1
	}
	return ks.o.Databases
}

// isMark tells whether an entry is a mark. Those of users' databases mostly are not wide.
func (s *stripe) isMark(e entry) bool { return e[0]&isWide != 0 && s.ids[e.index()].marks }

// KeepsMarks tells whether keys can have marks.
func (db *DB) KeepsMarks() bool { return db.v.ks.layout.Partitioned() }

// marks is the view of the selected database's marks.
func (db *DB) marks() *DB {
	db.v.marks = DB{db.v, db.n + db.v.ks.o.Databases}
	return &db.v.marks
}

// Mark returns the mark of a key, whose stripe is locked.
func (db *DB) Mark(key []byte) (m Mark, there bool) {
	m, _, there = db.MarkWithExpiry(key)
	return m, there
}

// MarkWithExpiry is Mark, and also returns when the mark expires; 0: never.
func (db *DB) MarkWithExpiry(key []byte) (m Mark, expireAt int64, there bool) {
	s, handle, _ := db.marks().lookup(key)
	if handle == 0 {
		return m, 0, false
	}
	e := entry(s.heap.Bytes(handle))
	m, there = ReadMark(s.value(e))
	return m, e.expireAt(), there
}

// SetMark gives a key another mark, which goes at expireAt; 0: never.
func (db *DB) SetMark(key []byte, m Mark, expireAt int64) {
	b := m.Append(make([]byte, 0, maxMarkLen))
	sh := shape{kind: String, enc: EmbStr, valLen: len(b), expire: expireAt}
	copy(db.marks().fill(key, &sh), b)
}

// DropMark forgets the mark of a key.
func (db *DB) DropMark(key []byte) {
	at := db.marks()
	if s, handle, hash := at.lookup(key); handle != 0 {
		at.discard(s, handle, hash)
	}
}

// ScanMarks visits the marks of the selected database as Scan does the keys.
func (db *DB) ScanMarks(cursor uint64, count int, visit func(key []byte, m Mark)) (next uint64) {
	return db.marks().Scan(cursor, count, func(key []byte, v Value) {
		if m, ok := ReadMark(v.s.value(v.e())); ok {
			visit(key, m)
		}
	})
}
