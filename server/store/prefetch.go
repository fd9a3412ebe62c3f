package store

import (
	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/internal/prefetch"
	"github.com/cachedserver/cached/server/value"
	"github.com/cachedserver/cached/server/value/tree"
)

// A look-up of one key among millions waits for memory three times in a row:
// for the index, for the handle's place and for the entry. The waits of several
// keys that are known beforehand overlap if the same step is done for all of
// them before the next one: 16 keys of a million take 60 ns each instead of 300.

// MaxPrefetch is how many keys one Prefetch looks at.
const MaxPrefetch = 16

// prefetchFrom is how much memory must be in use for Prefetch to do anything: less is in
// the caches anyway.
const prefetchFrom = 1 << 20

// lookup is a key on its way into the processor's caches.
type lookup struct {
	s      *stripe
	block  []byte // of its segment
	sg     *segment
	policy eviction.Policy // that probably knows the key, by its handle
	frag   uint32
	handle uint32
}

// Prefetch brings the memory of some keys into the processor's caches, for calls
// that follow at once. It changes nothing, waits for no lock (the keys of a
// stripe that is busy are left out), and must be called with none held.
func (db *DB) Prefetch(keys [][]byte) {
	v := db.v
	if v.ks.used.Load() < prefetchFrom {
		return
	}
	var all [MaxPrefetch]lookup
	n := 0
	for _, key := range keys[:min(len(keys), MaxPrefetch)] {
		hash := v.sum(key)
		i := v.region().number(hash)
		s := &v.ks.stripes[i]
		if !v.holds(s, i) && !s.mu.TryLock() {
			continue
		}
		v.held[i/64] |= 1 << (i % 64)
		if all[n].begin(s, db.n, hash) {
			n++
		}
	}
	prefetchKeys(all[:n])
	v.unlockHeld()
}

// PrefetchLocked is Prefetch for a command of many keys, whose stripes are locked. Each step-th argument is a key.
func (db *DB) PrefetchLocked(args [][]byte, step int) {
	v := db.v
	if v.ks.used.Load() < prefetchFrom {
		return
	}
	var all [MaxPrefetch]lookup
	n := 0
	for at := 0; at < min(len(args), step*MaxPrefetch); at += step {
		hash := v.sum(args[at])
		i := v.region().number(hash)
		if s := &v.ks.stripes[i]; v.holds(s, i) && all[n].begin(s, db.n, hash) {
			n++
		}
	}
	prefetchKeys(all[:n])
}

// begin finds a key's segment; false: its database has no keys in the stripe.
func (w *lookup) begin(s *stripe, db int, hash uint64) bool {
	ix := s.dbs[db]
	if ix == nil || ix.keys == 0 {
		return false
	}
	w.s, w.frag = s, s.ks.frag(hash)
	w.sg = ix.at(w.frag)
	s.heap.PrefetchSlot(w.sg.handle)

	w.policy = s.policy
	if h := s.prefixes.ofDatabase(db); h != nil && h.direct && h.policy != nil {
		w.policy = h.policy.policy
	}
	return true
}

// MinPrefetchElements is from how many elements on PrefetchElements pays.
const MinPrefetchElements = 4

// PrefetchElements is Prefetch for so many fields or members of one key, if that is a large hash, set or sorted
// set. element returns the i-th. The key's stripe may be locked.
func (db *DB) PrefetchElements(key []byte, count int, element func(i int) []byte) {
	v := db.v
	hash := v.hashOf(key)
	stripe := v.region().number(hash)
	s := &v.ks.stripes[stripe]
	if !v.holds(s, stripe) {
		if !s.mu.TryLock() {
			return
		}
		defer s.mu.Unlock()
	}
	handle := s.find(s.dbs[db.n], hash, key)
	if handle == 0 {
		return
	}
	e := entry(s.heap.Bytes(handle))
	if kind := e.kind(); !e.chunked() || kind != Hash && kind != Set && kind != ZSet {
		return
	}
	var elements [MaxPrefetch][]byte
	n := min(count, MaxPrefetch)
	for i := range n {
		elements[i] = element(i)
	}
	value.PrefetchElements(&s.chunks, s.value(e), elements[:n])
}

// prefetchHeads fetches the first cache line of some entries, which has their flags and short keys.
func (s *stripe) prefetchHeads(handles []uint32) {
	if s.ks.used.Load() < prefetchFrom {
		return
	}

	for _, handle := range handles {
		s.heap.PrefetchSlot(handle)
	}
	for _, handle := range handles {
		s.heap.PrefetchHead(handle)
	}
}

// walkAhead is how many entries before its turn an entry is fetched in a walk. Its place is fetched twice as early.
const walkAhead = 6

// nextEntries is next for a visit that reads each entry, and changes no index.
func (ix *index) nextEntries(from uint64, visit func(frag, handle uint32) bool) uint64 {
	sg, block, at := ix.seek(from)
	end := int(sg.count) + 1
	for i := at; i < min(end, at+2*walkAhead); i++ {
		ix.heap.PrefetchSlot(sg.handleAt(block, i))
	}
	for i := at; i < min(end, at+walkAhead); i++ {
		ix.heap.PrefetchBlock(sg.handleAt(block, i))
	}
	return ix.next(from, func(frag, handle uint32) bool {
		if at+2*walkAhead < end {
			ix.heap.PrefetchSlot(sg.handleAt(block, at+2*walkAhead))
		}
		if at+walkAhead < end {
			ix.heap.PrefetchBlock(sg.handleAt(block, at+walkAhead))
		}
		at++
		return visit(frag, handle)
	})
}

// Prefetch implements tree.Prefetcher.
func (c *chunks) Prefetch(handles [tree.MaxPrefetch]uint32, n int) {
	for _, handle := range handles[:n] {
		c.s.heap.PrefetchSlot(handle)
	}
	for _, handle := range handles[:n] {
		c.s.heap.PrefetchBlock(handle)
	}
}

// prefetchKeys does the steps for keys whose stripes are locked.
func prefetchKeys(all []lookup) {
	for i := range all {
		w := &all[i]
		w.block = w.s.heap.Prefix(w.sg.handle, w.sg.end(int(w.sg.count)))
		prefetch.Line(&w.block[w.sg.end(w.sg.guess(w.sg.firstWord(w.frag))-1)-1])
	}
	for i := range all {
		w := &all[i]
		want := w.sg.firstWord(w.frag)
		if at := w.sg.bound(w.block, want); w.sg.matches(w.block, at, want) {
			w.handle = w.sg.handleAt(w.block, at)
			w.s.heap.PrefetchSlot(w.handle)
			w.s.positions[w.frag%positionHints] = uint16(at)
			if p, ok := w.policy.(*eviction.Adaptive); ok {
				p.Prefetch(w.handle)
			}
		} else {
			prefetch.Line(&w.block[0]) // an insertion looks at the segment's length
		}
	}
	for i := range all {
		if w := &all[i]; w.handle != 0 {
			w.s.heap.PrefetchBlock(w.handle)
			w.s.heap.PrefetchThirdLine(w.handle)
		}
	}
	if len(all) > 0 && all[0].s.ks.Saved() > 0 {
		prefetchCompressed(all)
	}
}

// prefetchCompressed fetches more of the compressed values. A read needs the trailer first, and the
// decoder, unlike a plain copy, would wait for each cache line in turn.
func prefetchCompressed(all []lookup) {
	const lineBytes, maxLines = 64, 8
	for i := range all {
		w := &all[i]
		if w.handle == 0 {
			continue
		}
		if e := entry(w.s.heap.Bytes(w.handle)); e.compressed() {
			for at := lineBytes; at < min(len(e), maxLines*lineBytes); at += lineBytes {
				prefetch.Line(&e[at])
			}
			prefetch.Line(&e[len(e)-1])
		}
	}
}
