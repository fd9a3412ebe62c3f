package store

import (
	"sync"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store/heap"
)

// Emptying a database must not stall, whatever it holds. If nothing else lives
// in a stripe, the whole heap is swapped for a new one and retired,
// which gives its pages back in steps. Otherwise the index is taken away and
// emptied in steps: its entries are no keys any more, but policy and wheel may
// still name them.

// bigDir is the size from which an empty index is not kept.
const bigDir = 64

// stepEntries bounds the entries that a background step handles under a lock:
// some 40 us.
const stepEntries = 64

// retiredHeaps is heaps that nobody uses any more.
type retiredHeaps struct {
	mu    sync.Mutex
	heaps []retiredHeap
	bytes int64
	keys  int // that were in them
}

type retiredHeap struct {
	*heap.Heap
	keys int
}

func (t *retiredHeaps) throw(h retiredHeap) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.heaps = append(t.heaps, h)
	t.bytes += h.PageBytes() + h.TableBytes()
	t.keys += h.keys
}

func (t *retiredHeaps) take() (h retiredHeap, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := len(t.heaps) - 1
	if last < 0 {
		return retiredHeap{}, false
	}
	h = t.heaps[last]
	t.heaps = t.heaps[:last]
	t.bytes -= h.PageBytes() + h.TableBytes()
	t.keys -= h.keys
	return h, true
}

// size is how many bytes of pages wait, and how many keys were in them.
func (t *retiredHeaps) size() (bytes int64, keys int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes, t.keys
}

// empty gives some pages of retired heaps back.
func (ks *Keyspace) empty(pages int) (more bool) {
	h, ok := ks.retired.take()
	if !ok {
		return false
	}
	if h.Drain(pages, ks.freeDrained) {
		ks.retired.throw(h)
	} else {
		ks.freed.Add(int64(h.keys))
	}
	left, _ := ks.retired.size()
	return left > 0
}

// freeDrained frees the run of an entry or chunk whose heap is being drained.
func (ks *Keyspace) freeDrained(payload []byte) {
	var d desc
	n := 0
	if e := entry(payload); e.kind() == chunkKind {
		d = desc(e[1:])
	} else {
		d, n = e.desc(), outside(e)
	}
	ks.dropRun(d, int64(ks.arena.Pages(n+d.length())*ks.arena.PageSize()))
}

// flush empties a database of the stripe.
func (s *stripe) flush(db int) {
	ix := s.dbs[db]
	if ix == nil {
		return
	}
	for other, o := range s.dbs {
		if o != nil && other != db && o.keys > 0 {
			s.retire(ix)
			return
		}
	}
	s.reset()
}

// reset empties the whole stripe.
func (s *stripe) reset() {
	s.ks.calm.Store(0)
	if d := s.detach(); d != nil {
		defer s.ks.Charge(reserve.Snapshots, d.charged) // once the stripe has stopped counting it
	} else {
		s.ks.retired.throw(retiredHeap{s.heap, s.keys()})
	}
	s.renew()
	s.remeasure()
	s.tell()
}

// keys is how many keys the stripe holds, those of flushed databases included.
func (s *stripe) keys() (n int) {
	for _, ix := range s.ids {
		if ix != nil {
			n += ix.keys
		}
	}
	return n
}

// retire takes an index out of its database and queues it for dismantling.
func (s *stripe) retire(ix *index) {
	s.ks.calm.Store(0) // what Maintain has seen of this stripe holds no more
	s.dbs[ix.db] = nil
	ix.db = -1
	s.undoable = min(s.undoable, s.bounds(ix).value)
	s.dataset -= ix.dataset
	s.saved -= ix.saved
	s.dying = append(s.dying, ix)
	s.creditFlushed(ix)
	s.tell()
}

// retireIfEmpty retires a large index without keys. If a savepoint has the index, that is left to the savepoint's end,
// because a rollback would otherwise have to reload the whole partition.
func (s *stripe) retireIfEmpty(ix *index) {
	if ix.keys > 0 || ix.db < 0 || len(ix.dir) < bigDir {
		return
	}
	for _, p := range s.snapshots {
		if _, has := p.dbOfIndex(ix); has && p.sn.savepoint {
			return
		}
	}
	s.retire(ix)
}

// dismantle frees some entries, or segments, of a retired index.
func (s *stripe) dismantle() (more bool) {
	if len(s.dying) == 0 || len(s.snapshots) > 0 { // a snapshot may still read them
		return false
	}
	ix := s.dying[0]
	if ix.keys > 0 {
		s.freeEntries(ix)
		return true
	}
	for range stepEntries {
		last := len(ix.segs) - 1
		if last < 0 {
			s.ids[ix.id] = nil
			s.dying = s.dying[1:]
			break
		}
		s.heap.Free(ix.segs[last].handle)
		ix.segs = ix.segs[:last]
	}
	s.updateSums()
	return len(s.dying) > 0
}

// freeEntries drops some entries of a retired index.
func (s *stripe) freeEntries(ix *index) {
	var batch [stepEntries]uint32
	n := 0
	for ix.gone < 1<<32 && n == 0 {
		ix.gone = ix.next(ix.gone, func(_, handle uint32) bool {
			if n == len(batch) {
				return false
			}
			batch[n] = handle
			n++
			return true
		})
	}
	for _, handle := range batch[:n] {
		s.drop(ix, handle, s.sum(s.key(s.heap.Bytes(handle))), false)
	}
	s.ks.freed.Add(int64(n))
}

// Flush empties the selected database. Its memory is credited at once and given
// back to the system by Maintain, whether async or not; a caller who wants it
// back now asks Maintain for it.
func (db *DB) Flush(async bool) {
	db.sampleFlush(db.n)
	db.v.wrote = true
	db.v.eachStripe(func(s *stripe) {
		if marks := db.n + db.v.ks.o.Databases; marks < len(s.dbs) {
			s.flush(marks)
		}
		db.v.recordFlush(s, db.n)
		s.flush(db.n)
	})
}

// FlushAll empties all databases and drops the compression dictionaries; see Flush.
func (db *DB) FlushAll(async bool) {
	db.sampleFlush(-1)
	db.v.wrote = true
	db.v.eachStripe(func(s *stripe) {
		for n := range db.Databases() {
			db.v.recordFlush(s, n)
		}
		s.reset()
	})
	db.v.ks.dropEncoder(true)
}

// Swap exchanges the keys of two databases, but not their marks. All stripes must be locked for
// others to see both or neither.
func (db *DB) Swap(a, b int) {
	db.v.wrote = true
	db.v.eachStripe(func(s *stripe) {
		if a != b && (s.dbs[a] != nil || s.dbs[b] != nil) {
			db.v.recordDatabase(s, a, CauseDatabaseSwapped)
			db.v.recordDatabase(s, b, CauseDatabaseSwapped)
		}
		s.swap(a, b)
	})
}

// SwapMarks exchanges the marks of two databases.
func (db *DB) SwapMarks(a, b int) { db.Swap(a+db.Databases(), b+db.Databases()) }

func (s *stripe) swap(a, b int) {
	// Rules stay with the database numbers, so the entries may have to change policies.
	// A change of the node's policy must finish while they are where it expects them.
	ruled := s.prefixes.ofDatabase(a) != s.prefixes.ofDatabase(b)
	for ruled && s.advance() {
	}

	s.dbs[a], s.dbs[b] = s.dbs[b], s.dbs[a]
	for _, n := range []int{a, b} {
		if s.dbs[n] != nil {
			s.dbs[n].db, s.dbs[n].home = n, n
		}
	}

	s.renoteRecorded()
	if ruled {
		s.adoptPrefixes()
	}
}
