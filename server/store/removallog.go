package store

import (
	"math"
	"unsafe"
)

// Cause is why a key is missing.
type Cause uint8

// The causes. The log of a partition contains the numbers of CauseMaxMemory, CauseQuota and CauseCutoff.
const (
	CauseUnknown   Cause = iota
	CauseExpired         // its TTL ended, or that of its last field
	CauseMaxMemory       // evicted for maxmemory
	CauseQuota           // evicted for the quota of its prefix
	CauseEvicted         // evicted by a leader that did not name the limit
	CauseDeleted
	CauseRenamed  // or moved to another database
	CauseFlushed  // it existed when its database was flushed
	CauseReplayed // by a command from the append-only file or a Redis primary, which has no cause or time
	causeMoved    // by a colocation rule, which may have dropped it; this hides its earlier records
	CauseMirrored // deleted by another cluster

	// These describe a whole database, and not one key.
	CauseDatabaseFlushed
	CauseDatabaseSwapped

	CauseCutoff // evicted because a tag set or counter that could describe it had to go
)

func (c Cause) isEviction() bool {
	return c == CauseMaxMemory || c == CauseQuota || c == CauseEvicted || c == CauseCutoff
}

// Departure is the cause and time of a removal.
type Departure struct {
	Cause Cause
	At    int64 // ms
}

// removalRecord is a Departure with the hash of its key and a link to the next record of its queue.
type removalRecord struct {
	hash   uint64
	packed uint64 // time, cause and link, from the highest bits down
}

const (
	linkBits, causeBits = 18, 4
	maxRecords          = 1 << linkBits // in one stripe

	recordsPerPage  = 16
	recordPageBytes = int64(unsafe.Sizeof(recordPage{})) + 16                              // with its pointer in a slice that doubles
	queueBytes      = int64(unsafe.Sizeof(removalQueue{}) + unsafe.Sizeof(removalCount{})) // most prefixes occur in one database
	removalLogBytes = int64(unsafe.Sizeof(removalLog{}))

	// The first queues of a log.
	databaseQueue, sharedQueue = 0, 1

	rankEvery = 64 // records between two searches for the longest queue
)

type recordPage [recordsPerPage]removalRecord

func (r *removalRecord) next() uint32 { return uint32(r.packed % maxRecords) }

func (r *removalRecord) departure() Departure {
	return Departure{Cause(r.packed >> linkBits % (1 << causeBits)), int64(r.packed >> (linkBits + causeBits))}
}

// removalQueue lists the records of a prefix, oldest first.
type removalQueue struct {
	head, tail, len uint32
	prefix          uint8 // see removalPrefixes

	// The records that were added since the given savepoint began.
	savepoint, firstNew, added uint32

	lostUntil int64 // the latest time of a dropped record
}

// removalCount counts the removed keys of a queue in one database, unless a prefix rule counts them.
type removalCount struct {
	prefix           uint8
	db               int32
	evicted, expired int64
}

func (l *removalLog) countOf(q *removalQueue, db int) *removalCount {
	for i := range l.counts {
		if c := &l.counts[i]; c.prefix == q.prefix && int(c.db) == db {
			return c
		}
	}
	l.counts = append(l.counts, removalCount{prefix: q.prefix, db: int32(db)})
	return &l.counts[len(l.counts)-1]
}

// removalLog holds the latest removals of a stripe. The stripe's lock guards it.
//
// A key always uses the same queue, and a queue drops only its oldest record. The last record of a key is therefore
// that of its last removal. A full log takes a record from its longest queue, so a busy prefix cannot
// displace a prefix that has fewer records.
type removalLog struct {
	// Every removal uses these fields, so they are adjacent.
	generation uint32 // see removalState
	savepoint  uint32 // the number of the latest one
	used       uint32 // records in pages
	adds       uint32
	bytes      int64
	pages      []*recordPage
	queues     []removalQueue
	counts     []removalCount
	reused     *removalRecord // the record that a full log probably reuses next
	lastName   string         // the prefix that was resolved last
	lastPrefix uint8
	longest    uint8
	queueOf    [maxRemovalPrefixes]uint8 // by prefix; 0 until its first record

	masked [64]byte // buffer for Prefixer.Prefix
}

func newRemovalLog(generation uint32) *removalLog {
	return &removalLog{generation: generation, queues: make([]removalQueue, 2), bytes: removalLogBytes + 2*queueBytes}
}

func (l *removalLog) record(i uint32) *removalRecord {
	return &l.pages[i/recordsPerPage][i%recordsPerPage]
}

// queueFor returns the queue of a prefix. Queues may take a third of the limit, and further prefixes share one.
func (l *removalLog) queueFor(prefix uint8, limit int64) *removalQueue {
	if l.queueOf[prefix] == 0 {
		l.queueOf[prefix] = sharedQueue
		if n := len(l.queues); prefix != 0 && n < maxQueues(limit) {
			l.queues = append(append(make([]removalQueue, 0, n+1), l.queues...), removalQueue{prefix: prefix})
			l.queueOf[prefix], l.bytes = uint8(n), l.bytes+queueBytes
		}
	}
	return &l.queues[l.queueOf[prefix]]
}

func maxQueues(limit int64) int { return int(min(limit/3/queueBytes, maxRemovalPrefixes+1)) }

// add appends a record to a queue.
func (l *removalLog) add(q *removalQueue, hash uint64, d Departure, limit int64) {
	i := l.used
	if i%recordsPerPage != 0 || l.grow(limit) {
		l.used++
	} else {
		i = l.dropOldest(l.donor(q))
	}
	at := uint64(min(max(d.At, 0), math.MaxUint64>>(linkBits+causeBits)))
	*l.record(i) = removalRecord{hash, (at<<causeBits | uint64(d.Cause)) << linkBits}
	if q.len == 0 {
		q.head = i
	} else {
		l.record(q.tail).packed |= uint64(i)
	}
	if q.savepoint != l.savepoint || q.added == 0 {
		q.savepoint, q.firstNew, q.added = l.savepoint, i, 0
	}
	q.tail, q.len, q.added = i, q.len+1, min(q.added+1, maxRecords)
}

// grow adds a page if that leaves room for all queues. The first page always fits: see minRemovalLog.
func (l *removalLog) grow(limit int64) bool {
	needed := removalLogBytes + int64(maxQueues(limit))*queueBytes + int64(len(l.pages)+1)*recordPageBytes
	if needed > limit || l.used == maxRecords {
		return false
	}
	l.pages, l.bytes = append(l.pages, new(recordPage)), l.bytes+recordPageBytes
	return true
}

// donor returns the queue that loses a record so that q can get one.
func (l *removalLog) donor(q *removalQueue) *removalQueue {
	if l.adds++; l.adds%rankEvery == 1 || q.len == 0 {
		for i := range l.queues {
			if l.queues[i].len > l.queues[l.longest].len {
				l.longest = uint8(i)
			}
		}
	}
	if longest := &l.queues[l.longest]; longest.len > q.len {
		return longest
	}
	return q
}

func (l *removalLog) dropOldest(q *removalQueue) uint32 {
	i := q.head
	r := l.record(i)
	q.head, q.len, q.lostUntil = r.next(), q.len-1, max(q.lostUntil, r.departure().At)
	l.reused = l.record(q.head)
	return i
}

// last returns the latest record of a hash in a queue.
func (l *removalLog) last(q *removalQueue, hash uint64) (d Departure) {
	for i, n := q.head, q.len; n > 0; n-- {
		r := l.record(i)
		if r.hash == hash && r.departure().Cause != CauseUnknown {
			d = r.departure()
		}
		i = r.next()
	}
	return d
}

// rollBack cancels the records that were added since the latest savepoint began.
func (l *removalLog) rollBack() {
	for k := range l.queues {
		q := &l.queues[k]
		if q.savepoint != l.savepoint {
			continue
		}
		i := q.firstNew
		if q.added >= q.len {
			i = q.head
		}
		for range min(q.added, q.len) {
			r := l.record(i)
			i = r.next()
			r.packed = uint64(i)
		}
		q.added = 0
	}
}
