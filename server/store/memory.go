package store

import (
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store/heap"
)

// DBStats are one database's figures.
type DBStats struct {
	Keys, Expires int
	Expiries      int64 // sum of the times of expiry, modulo 2^64
}

// AvgTTL is the mean time to live, in ms, of the keys that have one.
func (d DBStats) AvgTTL(now int64) int64 {
	n := int64(d.Expires)
	return max((d.Expiries-now*n)/max(n, 1), 0)
}

// Add adds the figures of another part of the database.
func (d *DBStats) Add(other DBStats) {
	d.Keys, d.Expires, d.Expiries = d.Keys+other.Keys, d.Expires+other.Expires, d.Expiries+other.Expiries
}

// stats are the figures of a stripe's database; nil has no keys.
func (ix *index) stats() DBStats {
	if ix == nil {
		return DBStats{}
	}
	return DBStats{Keys: ix.keys, Expires: ix.expires, Expiries: ix.ttls}
}

// Stats are the figures of the keyspace since it was opened or reset.
type Stats struct {
	Hits, Misses, Expired, Evicted int64
	ExpiredFields                  int64 // of hashes
	Moved                          int64 // blocks moved by compaction
	Databases                      []DBStats

	// EvictableHits and EvictableMisses omit the keys under noeviction, unless no key was evictable.
	EvictableHits, EvictableMisses int64
}

// Stats adds the stripes' figures up, one after another.
func (ks *Keyspace) Stats() Stats {
	st := Stats{Databases: make([]DBStats, ks.o.Databases)}
	for i := range ks.stripes {
		s := &ks.stripes[i]
		s.mu.Lock()
		hits, misses := s.lookups()
		st.Hits, st.EvictableHits = st.Hits+hits, st.EvictableHits+hits-s.protectedHits
		st.Misses, st.EvictableMisses = st.Misses+misses, st.EvictableMisses+misses-s.protectedMisses
		st.Expired += s.expired
		st.Evicted += s.evicted
		st.ExpiredFields += s.fieldsExpired
		st.Moved += int64(s.heap.Moved())
		for n, ix := range s.dbs[:ks.o.Databases] {
			st.Databases[n].Add(ix.stats())
		}
		s.mu.Unlock()
	}
	return st
}

// Lapsed returns how many keys of a database have expired or been evicted since the keyspace was opened.
func (ks *Keyspace) Lapsed(db int) int64 { return ks.lapsed[db].Load() }

// ResetStats starts hits, misses, expired and evicted anew.
func (ks *Keyspace) ResetStats() {
	for i := range ks.stripes {
		s := &ks.stripes[i]
		s.mu.Lock()
		clear(s.counters)
		s.protectedHits, s.protectedMisses, s.expired, s.evicted, s.fieldsExpired = 0, 0, 0, 0, 0
		s.mu.Unlock()
	}
	ks.freed.Store(0)
}

// Memory tells where the bytes are. Resident = Pages + Large + Handles +
// Index + Policy + External + Pending; Used is Resident without what is
// free in pages or Pending.
type Memory struct {
	Dataset  int64 // by formula from keys, values and TTLs: the same on all replicas
	Resident int64 // all that is held from the system or was charged
	Used     int64 // what is needed of it
	Live     int64 // see Keyspace.Live
	Floor    int64 // see Keyspace.Floor

	Protected      int64   // part of Stored that no policy may evict
	ProtectedRatio float64 // its share of the room for data; 0 without a maxmemory

	Pages    int64 // pages of blocks: entries and index segments
	Free     int64 // part of Pages that is in holes or is garbage
	Large    int64 // runs of values
	Handles  int64 // handle tables
	Index    int64 // index directories
	Policy   int64 // eviction metadata
	Pinned   int64 // part of External: values that only a pin holds
	External int64 // what was charged: buffers of clients and the like
	Pending  int64 // freed, but not yet given back to the system

	Accounts     reserve.Balances // External by owner
	Reservations reserve.Stats

	Keys     int64
	Freed    int64 // keys whose memory was freed in steps, since ResetStats
	Gone     int64 // keys that are gone, but whose memory is still being freed
	Overhead int64 // Used without the bytes of keys and values

	Compression CompressionStats
}

// Stored returns Dataset after compression.
func (m Memory) Stored() int64 { return m.Dataset - m.Compression.Saved }

// Fragmentation is Resident / Used.
func (m Memory) Fragmentation() float64 { return float64(m.Resident) / float64(max(m.Used, 1)) }

// Memory adds the stripes' figures up, one after another.
func (ks *Keyspace) Memory() Memory {
	m := Memory{Accounts: ks.external.Balances(), Reservations: ks.reservations.Stats(), Pinned: ks.pins.orphans()}
	m.External = m.Accounts.Total()
	m.Accounts.Attribute(reserve.Snapshots, reserve.Balances{reserve.Resyncs: ks.resyncCopies()})
	var payload int64
	for i := range ks.stripes {
		s := &ks.stripes[i]
		s.mu.Lock()
		s.remeasure()
		s.tell()
		m.add(s)
		payload += s.payload()
		s.mu.Unlock()
	}
	trash, gone := ks.retired.size()
	m.Pending = trash + ks.arena.Pending() + ks.arena.Retained()
	m.Gone += int64(gone)
	m.Compression.Dictionaries, m.Compression.Overhead = ks.compression.dictionaries.Load(), ks.compression.charged.Load()
	m.Freed, m.Live, m.Floor = ks.freed.Load(), ks.Live(), ks.Floor()
	m.Resident = m.Pages + m.Large + m.Handles + m.Index + m.Policy + m.External + m.Pending
	m.Used = m.Resident - m.Free - m.Pending
	m.Overhead = max(m.Used-payload, 0) // charges are a formula: they may say more than the bytes

	// Buffers can push the capacity below the data that the floor keeps, which must not make a cache look protected.
	if m.Protected > 0 && ks.MaxMemory() > 0 {
		m.ProtectedRatio = float64(m.Protected) / float64(max(ks.Capacity(), m.Stored(), m.Protected))
	}
	return m
}

func (m *Memory) add(s *stripe) {
	m.Dataset += s.dataset
	m.Protected += s.protectedStored()
	m.Compression.add(s)
	m.Pages += s.heap.PageBytes()
	m.Free += s.heap.PageBytes() - s.heap.Live() + s.garbageBytes()
	m.Large += s.large
	m.Handles += s.heap.TableBytes()
	m.Policy += s.policyBytes()
	m.Gone += int64(len(s.deleted))
	for _, ix := range s.dying {
		m.Gone += int64(ix.keys)
	}
	for _, ix := range s.ids {
		if ix != nil {
			m.Index += ix.bytes()
			m.Keys += int64(ix.keys)
		}
	}
}

// payload is dataset without the charge for each key.
func (s *stripe) payload() int64 {
	n := s.dataset - s.saved
	for _, ix := range s.dbs {
		if ix != nil {
			n -= perKey * int64(ix.keys)
		}
	}
	return n
}

// The bound has two counts, and Over is how far the worse is over it.
//
// dataset, after compression, is compared with maxmemory as it is. used is compared with a little
// less: compaction keeps the holes in pages below a 40th of what is used, but
// not at none, so that a 40th of maxmemory is left for them, less the half
// megabyte that the constant part of the promise has room for. Both fall by what an
// eviction frees, at once and by just that, whatever holes it leaves; holes
// that compaction can close never cause evictions, so that they cannot start a spiral.
// Page ends that no block fits into count as used (heap.Stranded).
const (
	holeShare = 40 // of live bytes; equals reserve.Fragmentation, as a constant for the write path
	freeHoles = 512 << 10
	maxBatch  = 64 << 10
)

// UsableMemory returns the part of maxmemory that is not left for fragmentation.
func UsableMemory(maxMemory int64) int64 {
	return maxMemory - max(0, reserve.Fragmentation.Of(maxMemory)-freeHoles)
}

// Over is by how many bytes the bound is passed; at most 0 while there is room.
// It may be late by a batch a stripe: a thousandth of maxmemory in all.
func (ks *Keyspace) Over() int64 {
	limit, maxMemory := ks.limit.Load(), ks.maxMemory.Load()
	if limit <= 0 || maxMemory <= 0 { // SetMaxMemory may have stored only one of them
		return -1
	}
	ext := ks.external.Total()
	return max(ks.used.Load()+ext-limit, ks.dataset.Load()+ext-maxMemory)
}

// Dataset is the bytes of keys and values after compression, late as Over is.
func (ks *Keyspace) Dataset() int64 { return ks.dataset.Load() }

// Charge adds to the memory that counts against maxmemory beside the keyspace itself.
func (ks *Keyspace) Charge(class reserve.Class, delta int64) {
	ks.uncollected.noteCharge(class, delta)
	ks.external.Charge(class, delta)
	ks.updateTight()
}

// Account returns a function that charges one class.
func (ks *Keyspace) Account(class reserve.Class) func(delta int64) {
	return func(delta int64) { ks.Charge(class, delta) }
}

// ChargedTo returns the bytes that are charged to one class.
func (ks *Keyspace) ChargedTo(class reserve.Class) int64 { return ks.external.Balance(class) }

// Charged returns the sum of all charges.
func (ks *Keyspace) Charged() int64 { return ks.external.Total() }

// MaxMemory is the bound in bytes, 0 for none.
func (ks *Keyspace) MaxMemory() int64 { return ks.maxMemory.Load() }

// SetMaxMemory changes the bound. Whoever lowers it calls Evict and Maintain
// until Over is at most 0.
func (ks *Keyspace) SetMaxMemory(n int64) {
	ks.maxMemory.Store(n)
	ks.limit.Store(UsableMemory(n))
	ks.updateFloor()
	batch := int64(maxBatch)
	if n > 0 {
		batch = min(batch, n/int64(1024*ks.o.Stripes))
	}
	ks.batch.Store(batch)
	ks.updateTight()
}

// updateTight notes whether pages should be compacted rather than taken. The heaps start before memory is full,
// because page ends count as used only after compaction has failed to close them, and for reserve.ReturnAhead.
func (ks *Keyspace) updateTight() {
	ks.limitRetained(0)
	limit := ks.maxMemory.Load()
	var tight, near bool
	if limit > 0 {
		free := limit - ks.Resident()
		toDetectStranded := int64(ks.o.Stripes*ks.pageBytes) * heap.PagesToDetectStranded
		tight, near = free <= 0, free <= max(toDetectStranded, reserve.ReturnAhead.Of(limit))
	}
	if near != ks.nearTight.Load() {
		ks.nearTight.Store(near)
	}
	if tight != ks.tight.Load() {
		ks.tight.Store(tight)
	}
}

// Resident returns the bytes that are held from the system or charged, including the pages of deleted keys
// and uncollected buffers. It excludes retained runs, which are released as soon as their memory is needed.
func (ks *Keyspace) Resident() int64 {
	return ks.arena.Resident() + ks.metadata.Load() + ks.external.Total() + ks.Uncollected()
}
