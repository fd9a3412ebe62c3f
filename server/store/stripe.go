package store

import (
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/server/store/heap"
	"github.com/cachedserver/cached/server/value"
)

// stripe is a part of the keyspace under one lock: the keys whose hashes begin
// with its number. Locks of several stripes are taken in the order of their
// numbers; the arena's and the pins' locks are leaves below.
type stripe struct {
	mu sync.Mutex // guards what follows, but for the atomics
	ks *Keyspace

	heap  *heap.Heap
	wheel *wheel
	dbs   []*index // by database; nil: never written or flushed
	ids   []*index // by the number that entries have; flushed ones too
	dying []*index // flushed, being emptied in steps

	positions [positionHints]uint16 // by hash fragment: where a recent search ended in its segment; may be outdated

	nodePolicy
	stripeFigures
	reads readSamples
	work  Work

	chunks      chunks              // the stripe as the memory of collections
	deleted     []deletedCollection // collections whose chunks are being freed in steps
	deletedSize int64               // bytes of those chunks, by their charge
	flushedSize int64               // sum of the garbage of the dying indexes

	number int // of the stripe
	prefixState
	stripeStamps
	hashReminders
	accesses accessSamples // for other replicas, in a cluster

	followerReads accessSamples // for the leader

	openSnapshots int             // snapshots and savepoints that have it; guarded by Keyspace.snapshots
	openSets      atomic.Int32    // snapshots of SnapshotSets that start at this stripe
	snapshots     []*snapshotView // those that still want something of it: snapshots[i].marks is heap.Marks[i]

	flushTimes flushTimes

	stripeSize
	stripeCompression
	stripeRemovals

	due  atomic.Int64  // no entry is due before; read without the lock
	cold atomic.Uint64 // coldness of the victim when last looked at

	protected atomic.Int64 // last result of protectedBytes; read without the lock

	_ [64]byte
}

// positionHints is the number of index positions that a stripe remembers. A command searches for its key up
// to three times: to prefetch, read and write it. Each search costs about two mispredicted branches.
const positionHints = 32

// nodePolicy is the node's policy, as far as a stripe's entries are known to it.
type nodePolicy struct {
	scheme *scheme
	policy eviction.Policy  // the scheme's; nil: noeviction
	counts eviction.Counter // policy, if it keeps frequencies
	clock  uint64           // ticksPerMs times the time of the last access, and the accesses since; see tick
	change *policyChange    // from another policy; nil: none is under way

	restoring *KeyAges // nil: no snapshot is being loaded

	publishedEvictable int64 // the stripe's part of Keyspace.evictable

	victims map[uint32]bool // entries that no policy knows, since they are about to be evicted: victims.go
}

// stripeFigures counts what has happened in a stripe.
type stripeFigures struct {
	counters                       []DBCounters // by database; nil before the first use
	protectedHits, protectedMisses int64        // lookups that Stats.EvictableHits and EvictableMisses omit
	expired, evicted               int64
	fieldsExpired                  int64
	reportedDeadline               int64 // see ReportedDeadline
}

// prefixState is what a stripe knows of prefixes, and of the read-through family.
type prefixState struct {
	ledger         atomic.Pointer[Ledger] // of its partition; never changes
	prefixes       stripePrefixes
	slots          slots       // of entries in policies of prefixes
	prefixPolicies bool        // a prefix has a policy of its own
	ticking        bool        // a policy wants the ticks of the node
	leveled        bool        // a prefix has a level of consistency
	removedHidden  []hiddenKey // hidden keys that the write at hand takes away
}

// hashReminders has hashes looked at whose fields expire: see remind.go.
type hashReminders struct {
	reminders map[uint32]uint32 // entry of a hash whose fields end -> its reminder
	waker     Item              // the hash at hand in expireFields
	wakerView view
}

// stripeSize is what a stripe takes.
type stripeSize struct {
	large    int64 // bytes of runs of values
	dataset  int64 // sum of the indexes' dataset that are not flushed
	metadata int64 // bytes of policy and directories, refreshed now and then
	writes   uint32

	toldUsed, toldDataset, toldSaved int64 // what the node's sums have of this stripe

	toldHeld    int64        // likewise; see FlushedInSnapshots
	toldRemoved int64        // likewise; see snapshotView.removed
	toldGarbage atomic.Int64 // likewise; read without the lock
}

func (s *stripe) open(ks *Keyspace) {
	s.ks = ks
	s.chunks.s = s
	s.dbs = make([]*index, ks.indexes())
	s.renew()
}

// renew gives the stripe an empty heap and what stands on it.
func (s *stripe) renew() {
	s.heap = heap.New(s.ks.arena, s.ks.pageBytes)
	s.heap.Tight = &s.ks.nearTight
	s.wheel = &wheel{heap: s.heap}
	clear(s.dbs)
	s.ids, s.dying, s.deleted, s.deletedSize = nil, nil, nil, 0
	s.reminders, s.victims = nil, nil
	s.large, s.dataset, s.flushedSize = 0, 0, 0
	s.resetCompression()
	s.resetStamps()
	s.due.Store(never)
	s.setPolicy(s.ks.scheme.Load())
	s.clearPrefixes()
}

// index returns the index of a database, made if it is not there.
func (s *stripe) index(db int) *index {
	ix := s.dbs[db]
	if ix == nil {
		id, marks := 0, s.ks.isMarks(db)
		if marks {
			id = 1 // isMark looks at wide entries only
		}
		for id < len(s.ids) && s.ids[id] != nil {
			id++
		}
		for id >= len(s.ids) {
			s.ids = append(s.ids, nil)
		}
		ix = newIndex(s.heap, uint16(id), db)
		ix.marks = marks
		s.dbs[db], s.ids[id] = ix, ix
	}
	return ix
}

// find returns the handle of a key, expired or not; 0 if it is not there.
func (s *stripe) find(ix *index, hash uint64, key []byte) uint32 {
	handle, _ := s.findEntry(ix, hash, key)
	return handle
}

// findEntry is find that returns the entry, too.
func (s *stripe) findEntry(ix *index, hash uint64, key []byte) (uint32, entry) {
	if ix == nil {
		return 0, nil
	}
	frag := s.ks.frag(hash)
	sg := ix.at(frag)
	block, want := s.heap.Prefix(sg.handle, sg.end(int(sg.count))), sg.firstWord(frag)
	hint := &s.positions[frag%positionHints]
	i := int(*hint)
	if i == 0 || !sg.matches(block, i, want) || i > 1 && sg.word(block, i-1) >= want {
		i = sg.bound(block, want)
		*hint = uint16(i)
	}
	for ; sg.matches(block, i, want); i++ {
		handle := sg.handleAt(block, i)
		if e := entry(s.heap.Bytes(handle)); string(s.key(e)) == string(key) {
			return handle, e
		}
	}
	return 0, nil
}

// key returns an entry's key.
func (s *stripe) key(e entry) []byte {
	if e.shortKey() {
		from, to := e.shortKeyAt()
		return e[from:to]
	}
	n, at := e.keyAt()
	if n <= keyMax {
		return e[at : at+n]
	}
	return s.ks.arena.Bytes(heap.Run(e.desc().run()), n)
}

// value returns an entry's value as it is stored, which for Int is the number's bytes.
func (s *stripe) value(e entry) []byte {
	if e.shortKey() && e[0]&isLarge == 0 && e[4]&slackEsc != slackEsc { // nearly all
		_, from := e.shortKeyAt()
		to := len(e) - int(e[4]&slackEsc)
		return e[from:to:to]
	}
	from, to := e.body()
	if e[0]&isLarge == 0 {
		return e[from:to:to]
	}
	d := desc(e[from:])
	skip := outside(e)
	return s.ks.arena.Bytes(heap.Run(d.run()), skip+d.length())[skip:]
}

// outside is how many bytes of key lie in the entry's run.
func outside(e entry) int {
	if n, _ := e.keyLen(); n > keyMax {
		return n
	}
	return 0
}

func (s *stripe) valueLen(e entry) int {
	from, to := e.body()
	if e[0]&isLarge == 0 {
		return to - from
	}
	return desc(e[from:]).length()
}

// perKey is what dataset charges for a key beside its bytes: header, handle,
// index and policy, rounded.
const perKey = 32

// charge is what an entry adds to dataset: the same on every replica.
func (s *stripe) charge(e entry) int64 {
	n, _ := e.keyLen()
	c := int64(perKey + n + s.valueLen(e))
	if e[0]&hasTTL != 0 {
		c += ttlLen
	}
	if e.compressed() {
		c += s.saving(e)
	}
	if e.chunked() {
		c += value.Charged(s.value(e))
	}
	return c
}

// enter adds an entry to the counts and the wheel; leave is its opposite. The
// index and the policy are the callers' business.
func (s *stripe) enter(ix *index, handle uint32, now int64) {
	s.advanceClock(now)
	e := entry(s.heap.Bytes(handle))
	c := s.charge(e)
	ix.dataset += c
	ix.classBytes.add(e, c)
	s.countStamp(ix, e, s.stamps.of(handle), c)
	ix.keys++
	if e.compressedOrHot() {
		s.countState(ix, e, 1)
	}
	if s.prefixes != nil && !ix.marks {
		s.countEntry(e, 1, c)
	}
	if ix.db >= 0 {
		s.dataset += c
	}
	if at := e.expireAt(); at != 0 {
		ix.expires++
		ix.ttls += at
		s.wheel.start(now)
		s.wheel.add(handle)
		s.noteDue()
	}
}

func (s *stripe) leave(ix *index, handle uint32) {
	e := entry(s.heap.Bytes(handle))
	c := s.charge(e)
	ix.dataset -= c
	ix.classBytes.add(e, -c)
	s.countStamp(ix, e, s.stamps.of(handle), -c)
	ix.keys--
	if e.compressedOrHot() {
		s.countState(ix, e, -1)
	}
	if s.prefixes != nil && !ix.marks {
		s.countEntry(e, -1, -c)
	}
	if ix.db >= 0 {
		s.dataset -= c
	} else if ix.garbage > 0 {
		s.setGarbage(ix, ix.dataset-ix.saved)
	}
	if at := e.expireAt(); at != 0 {
		ix.expires--
		ix.ttls -= at
		s.wheel.remove(handle)
		s.noteDue()
	}
}

func (s *stripe) noteDue() {
	if _, at := s.wheel.event(); at != s.due.Load() {
		s.due.Store(at)
	}
}

// write makes or replaces the entry of a key with all but its value, which the
// caller must fill before anything else is asked of the stripe. ix must be
// that of the shape's index.
func (s *stripe) write(ix *index, hash uint64, key []byte, sh *shape, at instant) uint32 {
	sh.index, sh.keyLen = ix.id, len(key)
	handle, found := s.findEntry(ix, hash, key)
	n, large := sh.size(s.heap.MaxBlock())
	fresh := handle == 0
	if !fresh && !large && s.canOverwrite(found, sh, at) {
		s.overwrite(ix, handle, found, hash, sh, n, at)
		return handle
	}
	var was eviction.Policy
	read := !fresh && found[4]&everRead != 0 && !found.expired(at.cutoff)
	if large {
		s.compactBefore(sh.valLen)
	}
	if fresh {
		handle = s.heap.Alloc(n)
	} else {
		savepoint := s.preserveRemoved(handle)
		e := entry(s.heap.Bytes(handle))
		was = s.policyOf(handle, e)
		s.reportAbsent(ix, handle, e, at)
		s.leave(ix, handle)
		if e.expired(at.cutoff) {
			s.dropStamp(handle)
		}
		s.removeReminder(handle)
		s.leaveChunksToSnapshots(handle, e)
		if savepoint.view != nil {
			old := s.heap.Alloc(n)
			s.heap.Swap(handle, old)
			savepoint.retain(old)
		} else {
			s.release(e)
			s.heap.Resize(handle, n, 0)
		}
	}
	s.fill(handle, key, sh, n, large, at.access)
	if read {
		s.heap.Bytes(handle)[4] |= everRead
	}
	s.enter(ix, handle, at.now)
	if fresh {
		ix.insert(s.ks.frag(hash), handle)
		s.noteCreated(ix, hash, handle)
	}
	s.trackCreated(handle, hash, was, sh.created)
	s.updateSums()
	return handle
}

// fill writes an entry of n bytes with its key and room for its value.
func (s *stripe) fill(handle uint32, key []byte, sh *shape, n int, large bool, now int64) {
	e := entry(s.heap.Bytes(handle))
	e.write(sh, n, large, now)
	_, at := e.keyAt()
	if len(key) <= keyMax {
		copy(e[at:], key)
	}
	s.heap.MarkRun(handle, large)
	if sh.run != 0 {
		s.adoptBuffer(e.desc(), sh.run, sh.valLen)
	} else if large {
		skip := outside(e)
		run := s.allocRun(e.desc(), skip+sh.valLen, sh.valLen, sh.filled)
		copy(run, key[:skip])
	}
	if e.chunked() {
		clear(s.value(e)) // no chunks and no charge for any yet
	}
}

// size is what an entry takes, header, run and index word included.
func (s *stripe) size(e entry) uint32 {
	n := len(e) + 18
	if e[0]&isLarge != 0 {
		n += outside(e) + e.desc().length()
	}
	if e.chunked() {
		n += int(value.Charged(s.value(e)))
	}
	return uint32(n)
}

// drop removes an entry altogether. evicted: the policy has named it.
func (s *stripe) drop(ix *index, handle uint32, hash uint64, evicted bool) {
	savepoint := s.preserveRemoved(handle)
	e := entry(s.heap.Bytes(handle))
	switch p := s.policyOf(handle, e); {
	case p == nil:
	case evicted:
		p.Evict(handle, hash)
	default:
		p.Remove(handle)
	}
	s.forgetVictim(handle)
	if s.change != nil {
		s.change.mark(handle, false)
	}
	s.leave(ix, handle)
	s.dropStamp(handle)
	s.removeReminder(handle)
	s.leaveChunksToSnapshots(handle, e)
	if savepoint.view != nil {
		savepoint.retain(handle)
	} else {
		s.release(e)
	}
	ix.remove(s.ks.frag(hash), handle)
	if savepoint.view == nil {
		s.heap.Free(handle)
	}
	s.retireIfEmpty(ix)
	s.updateSums()
}

// removed counts an entry that leaves by itself and tells who wants to know.
func (s *stripe) removed(ix *index, e entry, why Removal) {
	if ix.marks {
		return
	}
	if why != FieldsExpired && uint(ix.db) < uint(len(s.ks.lapsed)) {
		s.ks.lapsed[ix.db].Add(1)
	}
	if why == Expired {
		s.reportedDeadline = e.expireAt()
	}
	if (why == Expired || why == Emptied) && s.ks.RecordsRemovals() {
		s.recordRemoval(ix, e, s.sum(s.key(e)), Departure{CauseExpired, s.reportedDeadline})
	}
	unseen := e.leased() && !value.LeaseFilled(s.value(e))
	switch {
	case unseen && why == Expired:
		why = Ended
	case why == Expired:
		s.expired++
	case why == Evicted:
		s.evicted++
		s.countersOf(ix.home).Evicted++
		if s.mayBeQueue(ix.home, s.key(e), e.kind()) && e.expireAt() == 0 {
			s.ks.evictedQueues.Add(1)
		}
		for _, h := range s.prefixes.countedBy(ix.home, s.key(e)) {
			if h != nil {
				h.Evicted++
			}
		}
		if unseen {
			why = Ended
		}
	}
	if tell := s.ks.o.Removed; tell != nil && ix.db >= 0 && !s.isStray(ix.db, s.key(e)) {
		tell(ix.db, s.key(e), why)
	}
}

// updateSums brings the node's sums up to date with the stripe's, if they differ
// by more than a batch. Each write ends with it.
func (s *stripe) updateSums() {
	if s.writes++; s.writes&31 == 1 { // the first one, too
		s.remeasure()
		s.advance()
		s.ks.helpMaintain(s)
		s.freeDeleted()
	}
	s.tellIfChanged()
}

func (s *stripe) tellIfChanged() {
	batch := s.ks.batch.Load()
	u, d := s.used()-s.toldUsed, s.dataset-s.toldDataset
	if u > batch || u < -batch || d > batch || d < -batch || s.garbageBytes() != s.toldGarbage.Load() {
		s.tell()
	}
}

// used is what the stripe needs, without the holes in its pages that compaction can close.
func (s *stripe) used() int64 {
	return s.heap.Live() + s.heap.TableBytes() + s.large + s.metadata - s.garbageBytes() +
		max(s.heap.Stranded()-s.heap.Live()/holeShare, 0)
}

func (s *stripe) tell() {
	u := s.used()
	s.ks.used.Add(u - s.toldUsed)
	p, grown, saved := s.partition(), s.dataset-s.toldDataset, s.saved-s.toldSaved
	s.ks.dataset.Add(grown - saved)
	s.ks.overhead.Add(u - s.toldUsed - (grown - saved))
	s.ks.partitionSizes[p].Add(grown)
	if saved != 0 {
		s.ks.saved.Add(saved)
		s.ks.partitionSaved[p].Add(saved)
	}
	s.tellGarbage()
	s.toldUsed, s.toldDataset, s.toldSaved = u, s.dataset, s.saved
	s.ks.updateTight()
}

// remeasure counts what is too dear to count at each write.
func (s *stripe) remeasure() {
	var n int64
	for _, ix := range s.ids {
		if ix != nil {
			n += ix.bytes()
		}
	}
	n += s.policyBytes()
	n += reminderBytes * int64(len(s.reminders))
	s.ks.metadata.Add(n - s.metadata)
	s.metadata = n
	s.publishEvictable()
}
