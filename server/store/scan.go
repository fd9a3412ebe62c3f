package store

import (
	"bytes"

	"github.com/cachedserver/cached/server/store/heap"
)

// Scan visits about count keys from cursor on, in the order of their hashes,
// and returns where to go on; 0 at the start and at the end. visit runs under
// the stripe's lock and must not write. A key that is there from the first call
// to the last is visited just once, whatever happens in between; no growth or
// compaction changes the order. This is the canonical order of the keyspace,
// that of snapshots too.
//
// A cursor is a stripe's number in its region and a hash fragment, the lowest not yet
// visited: less than 2^40, which every client can hold. Keys with one fragment
// travel together.
func (db *DB) Scan(cursor uint64, count int, visit func(key []byte, v Value)) (next uint64) {
	return db.ScanPrefix(cursor, count, nil, visit)
}

// ScanPrefix is like Scan, but visits only the keys that start with prefix. The other keys count too.
func (db *DB) ScanPrefix(cursor uint64, count int, prefix []byte, visit func(key []byte, v Value)) (next uint64) {
	return db.ScanFiltered(cursor, count, ScanFilter{Prefix: prefix}, visit)
}

// ScanFilter selects the keys that a scan visits.
type ScanFilter struct {
	Prefix []byte
	// Hidden includes the keys that only read-through commands see, such as leases and stale values.
	Hidden bool
}

// ScanFiltered is like Scan, but visits the keys that filter selects. The other keys count too.
func (db *DB) ScanFiltered(cursor uint64, count int, filter ScanFilter, visit func(key []byte, v Value)) (next uint64) {
	left, r := max(count, 1), db.v.region()
	lo, hi, all := uint64(max(db.v.lo, r.lo)-r.lo), uint64(min(db.v.hi, r.hi)-r.lo), uint64(r.hi-r.lo)
	cursor = max(cursor, lo<<32)
	for i := cursor >> 32; i < hi; i++ {
		from := cursor & (1<<32 - 1)
		cursor = 0
		db.v.step(r.lo+int(i), func(s *stripe) { from = db.scanFiltered(s, from, &left, filter, visit) })
		if from < 1<<32 {
			return i<<32 | from
		}
		if i+1 < all && (left <= 0 || i+1 == hi) {
			return (i + 1) << 32
		}
	}
	return 0
}

// scan visits keys of one stripe until left is used up.
func (db *DB) scan(s *stripe, from uint64, left *int, visit func([]byte, Value)) uint64 {
	return db.scanFiltered(s, from, left, ScanFilter{}, visit)
}

func (db *DB) scanFiltered(s *stripe, from uint64, left *int, filter ScanFilter, visit func([]byte, Value)) uint64 {
	ix := s.dbs[db.n]
	if ix == nil {
		return 1 << 32
	}
	for from < 1<<32 {
		sg, block, start := ix.seek(from)
		stop := start + min(int(sg.count)+1-start, max(*left, 0))
		for stop > start && sg.matches(block, stop, sg.word(block, stop-1)) { // a cursor cannot split a fragment
			stop++
		}
		*left -= stop - start
		db.visitEntries(s, sg, start, stop, filter, visit)
		first, end := sg.span(from)
		if stop <= int(sg.count) {
			return first | uint64(sg.suffix(sg.word(block, stop)))
		}
		from = end
		if *left <= 0 {
			break
		}
	}
	return from
}

// visitEntries visits the live keys of records start to stop-1. It prefetches a batch of entries before it
// visits any of them, so that their cache misses overlap.
func (db *DB) visitEntries(s *stripe, sg *segment, start, stop int, filter ScanFilter, visit func([]byte, Value)) {
	prefix := filter.Prefix
	var handles [20]uint32
	for block := s.heap.Prefix(sg.handle, sg.end(stop-1)); start < stop; start += len(handles) {
		batch := handles[:min(stop-start, len(handles))]
		for i := range batch {
			batch[i] = sg.handleAt(block, start+i)
		}
		s.prefetchHeads(batch)
		for _, handle := range batch {
			e := entry(s.heap.Bytes(handle))
			if n := len(prefix); n > 0 && e.shortKey() { // the last byte of the prefix rejects most keys
				if from, to := e.shortKeyAt(); to-from < n || e[from+n-1] != prefix[n-1] {
					continue
				}
			}
			if key := s.key(e); bytes.HasPrefix(key, prefix) && (!db.isAbsent(s, handle, e) || filter.Hidden && e.leased()) {
				visit(key, Value{db.v, s, heap.Lend(e, handle)})
			}
		}
	}
}

// Random returns a key, each with nearly the same chance, drawn by seed; good
// until the next call. false if there is none.
func (db *DB) Random(seed uint64) (key []byte, ok bool) {
	for try := range uint64(100) {
		if key, ok = db.draw(mix(seed+try, 0x9E3779B97F4A7C15)); ok {
			return key, true
		}
	}
	return db.firstLive()
}

// draw picks a stripe by its share of keys, and a key of it; false if that is
// expired or there is none.
func (db *DB) draw(seed uint64) (key []byte, ok bool) {
	n := db.Len()
	if n == 0 {
		return nil, false
	}
	at := int(seed % uint64(n))
	for i := db.v.lo; i < db.v.hi; i++ {
		done := false
		db.v.step(i, func(s *stripe) {
			ix := s.dbs[db.n]
			if ix == nil {
				return
			}
			if at -= ix.keys; at >= 0 {
				return
			}
			done = true
			if handle, found := ix.any(seed); found {
				if e := entry(s.heap.Bytes(handle)); !db.isAbsent(s, handle, e) {
					key, ok = append([]byte{}, s.key(e)...), true
				}
			}
		})
		if done {
			break
		}
	}
	return key, ok
}

// firstLive returns the first key that is not expired.
func (db *DB) firstLive() (key []byte, ok bool) {
	for cursor := uint64(0); ; {
		cursor = db.Scan(cursor, stepEntries, func(k []byte, _ Value) {
			if !ok {
				key, ok = append([]byte{}, k...), true
			}
		})
		if ok || cursor == 0 {
			return key, ok
		}
	}
}
