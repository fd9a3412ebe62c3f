package store

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/value"
)

// Ledger is what the keys of a partition have in common beside themselves: the
// numbers from which tokens are made, and when each tag was invalidated last. It is
// part of the partition's state: the same entries leave the same Ledger. A node that
// is alone has one.
//
// A tag is known by 32 bits of its hash, of which some choose one of a fixed number
// of places. A place holds the number of the last invalidation of any tag that falls
// on it: what was filled with a lower number is out of date. So two tags may go
// together, and none is ever missed. Each namespace has its own places, so an
// application cannot invalidate the values of another.
//
// Its methods may be called by any goroutine.
type Ledger struct {
	epoch  atomic.Uint64
	number atomic.Uint64
	places int // a power of two

	tags atomic.Pointer[tagTables] // nil before the first invalidation

	mu     sync.Mutex    // held by who makes the table; guards marks and what they keep
	marks  []*ledgerMark // that have a table
	marked atomic.Bool   // len(marks) > 0

	prefixes atomic.Pointer[[]Prefix] // by name; never changed, only replaced
}

const (
	solePlaces  = 1 << 16 // of a node that is alone
	allPlaces   = 1 << 20 // of all partitions of a cluster together,
	leastPlaces = 1 << 12 // and of one at least
)

// placesFor is how many places a partition has.
func placesFor(partitions int) int {
	if partitions == 0 {
		return solePlaces
	}
	return min(max(allPlaces/partitions, leastPlaces), solePlaces)
}

// NewLedger returns an empty Ledger like that of one of so many partitions; 0 means a standalone node.
func NewLedger(partitions int) *Ledger { return &Ledger{places: placesFor(partitions)} }

// Epoch tells lives of the partition apart.
func (l *Ledger) Epoch() uint64 { return l.epoch.Load() }

// SetEpoch begins another life. Tokens of an earlier one are void.
func (l *Ledger) SetEpoch(e uint64) { l.epoch.Store(e) }

// Number is the last number given.
func (l *Ledger) Number() uint64 { return l.number.Load() }

// Next gives a number that was never given.
func (l *Ledger) Next() uint64 { return l.number.Add(1) }

// Raise has all further numbers be higher than n.
func (l *Ledger) Raise(n uint64) {
	for {
		have := l.number.Load()
		if have >= n || l.number.CompareAndSwap(have, n) {
			return
		}
	}
}

// TagHash identifies a tag, which may be qualified with a namespace.
func TagHash(tag []byte) value.Tag {
	space, name := namespace.Split(tag)
	return value.Tag(xxhash.Sum64(name)).In(namespace.Hash(space))
}

// tagTable holds the places of one namespace.
type tagTable struct {
	space  uint32
	places []atomic.Uint64
}

// tagTables are sorted by namespace. The list is never changed, only replaced.
type tagTables []tagTable

// find returns the place of a tag, or nil if its namespace has no table.
func (ts *tagTables) find(tag value.Tag) *atomic.Uint64 {
	if ts == nil {
		return nil
	}
	for _, t := range *ts {
		if t.space == tag.Space() {
			return &t.places[int(tag)&(len(t.places)-1)]
		}
	}
	return nil
}

func (ts *tagTables) since(tag value.Tag) uint64 {
	if p := ts.find(tag); p != nil {
		return p.Load()
	}
	return 0
}

// Invalidate has all that carries a tag and was filled by a number below n be out
// of date.
func (l *Ledger) Invalidate(tag value.Tag, n uint64) {
	p := l.tags.Load().find(tag)
	if p == nil {
		p = l.addTable(tag)
	}
	if l.marked.Load() {
		l.preserve(tag)
	}
	for {
		have := p.Load()
		if have >= n || p.CompareAndSwap(have, n) {
			return
		}
	}
}

// addTable gives the namespace of a tag its table, and returns the tag's place.
func (l *Ledger) addTable(tag value.Tag) *atomic.Uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.tags.Load()
	if p := old.find(tag); p != nil {
		return p
	}

	tables := tagTables{{tag.Space(), make([]atomic.Uint64, l.places)}}
	if old != nil {
		tables = append(tables, *old...)
	}
	slices.SortFunc(tables, func(a, b tagTable) int { return cmp.Compare(a.space, b.space) })
	l.tags.Store(&tables)
	return tables.find(tag)
}

// Since is the number of the last invalidation of a tag; 0: none is known.
func (l *Ledger) Since(tag value.Tag) uint64 { return l.tags.Load().since(tag) }

// reset forgets all.
func (l *Ledger) reset() {
	l.epoch.Store(0)
	l.number.Store(0)
	l.tags.Store(nil)
	l.prefixes.Store(nil)
}

// The version that begins the bytes of a Ledger. It is the lowest one that can express the
// rules, so that earlier releases can read the Ledger unless they would misread it.
const (
	ledgerFirst     = 1
	ledgerPolicies  = 2 // prefixes have quotas and policies
	ledgerDatabases = 3 // the same layout, with a database rule
	ledgerVersion   = 4 // the same layout, with the quota of a database
)

// Append appends the state of the Ledger:
//
//	version 1 | epoch 8 | number 8 | prefixes | places uvarint | those in use: distance uvarint, number uvarint ...
//
// The distances are those between value.Tags, whose lower half is the place.
func (l *Ledger) Append(b []byte) []byte {
	m := l.mark()
	defer m.end()
	return m.append(b)
}

var errLedger = errors.New("the saved leases and key tags are corrupt")

// Read takes over a state that Append has written. Of one with more places two fall
// on one here; one with fewer is spread: never too little is invalidated. The epoch
// is taken only if it is asked for.
func (l *Ledger) Read(b []byte, epoch bool) error {
	r := pack.Reader{Rest: b}
	version, life, number := r.Byte(), r.U64(), r.U64()
	if r.Bad || version < ledgerFirst || version > ledgerVersion {
		return errLedger
	}
	if epoch {
		l.SetEpoch(life)
	}
	l.Raise(number)
	prefixes := readPrefixes(&r, version)
	if r.Bad {
		return errLedger
	}
	for _, p := range prefixes {
		l.setPrefix(p)
	}
	places := r.Uvarint()
	if r.Bad || places == 0 || places&(places-1) != 0 || places > 1<<32 {
		return errLedger
	}
	at := ^uint64(0)
	for r.More() {
		step, n := r.Uvarint(), r.Uvarint()
		at += step
		if r.Bad || step == 0 || uint64(uint32(at)) >= places {
			return errLedger
		}
		for p := uint64(uint32(at)); p < max(places, uint64(l.places)); p += places {
			l.Invalidate(value.Tag(p).In(value.Tag(at).Space()), n)
		}
	}
	return nil
}

// LedgerOf is the Ledger of a key's partition.
func (db *DB) LedgerOf(key []byte) *Ledger {
	return db.v.stripe(db.v.hashOf(key)).ledger.Load()
}

// EachLedger calls f for the Ledgers of what the view sees: see Only.
func (db *DB) EachLedger(f func(*Ledger)) {
	var last *Ledger
	for i := db.v.lo; i < db.v.hi; i++ {
		if l := db.v.ks.stripes[i].ledger.Load(); l != last {
			f(l)
			last = l
		}
	}
}

// openLedgers gives the stripes theirs.
func (ks *Keyspace) openLedgers() {
	var l *Ledger
	for i := range ks.stripes {
		if i <= ks.o.Stripes && i%ks.regions[layout.Durable].fixed == 0 { // the cache starts unsplit
			l = NewLedger(ks.layout.Count())
		}
		ks.stripes[i].ledger.Store(l)
	}
}

// SetEpochs begins a new life of a node that is alone: tokens of an earlier one are
// void. The partitions of a cluster have epochs of their own.
func (ks *Keyspace) SetEpochs(epoch uint64) {
	if ks.layout.Partitioned() {
		return
	}
	for i := range ks.stripes {
		ks.stripes[i].ledger.Load().SetEpoch(epoch)
	}
}

// Ledgers are those of all durable partitions, in their order: of a node that is alone, one.
func (ks *Keyspace) Ledgers() []*Ledger {
	var all []*Ledger
	for i := range ks.o.Stripes {
		if l := ks.stripes[i].ledger.Load(); !slices.Contains(all[max(len(all)-1, 0):], l) {
			all = append(all, l)
		}
	}
	return all
}

// AdoptLedger takes what a snapshot says of leases, tags and prefixes over to all
// partitions. Its numbers may be those of another: too much may be invalidated, never
// too little.
func (ks *Keyspace) AdoptLedger(state []byte) error {
	for _, l := range ks.Ledgers() {
		if err := l.Read(state, false); err != nil {
			return err
		}
	}
	ks.adoptPrefixes()
	return nil
}

// LedgerState is the Ledger of a partition as a snapshot of it carries.
func (ks *Keyspace) LedgerState(p int) []byte { return ks.ledger(p).Append(nil) }

func (ks *Keyspace) ledger(p int) *Ledger { return ks.stripes[ks.firstStripe(p)].ledger.Load() }

// RestoreLedger replaces a partition's Ledger by what LedgerState gave.
func (ks *Keyspace) RestoreLedger(p int, b []byte) error {
	l := ks.ledger(p)
	l.reset()
	err := l.Read(b, true)
	adoptPrefixes(ks.of(p))
	ks.regroup()
	return err
}

// LedgerEpoch is the epoch of a partition's Ledger.
func (ks *Keyspace) LedgerEpoch(p int) uint64 { return ks.ledger(p).Epoch() }

// LedgerNumber returns the last number that a partition's Ledger has given.
func (ks *Keyspace) LedgerNumber(p int) uint64 { return ks.ledger(p).Number() }

// BeginLife gives a partition's Ledger an epoch that it never had before: tokens of earlier
// ones are void. Its numbers go on, and what is known of tags and prefixes stays, for keys
// that were filled before may be there still.
func (ks *Keyspace) BeginLife(p int, epoch uint64) { ks.ledger(p).SetEpoch(epoch) }

// PrefixesIn are those of a partition, by name.
func (ks *Keyspace) PrefixesIn(p int) []Prefix { return ks.ledger(p).Prefixes() }
