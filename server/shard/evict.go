package shard

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// Evictions. When its turn in the queue has come, the leader's policy chooses the victims, and an entry of
// effects names them. Every replica deletes them when it applies that entry, the leader too. So an eviction is in
// flight beside writes and other evictions, and no read waits for it.
//
// A key that an entry in flight names is no victim: the write may take its TTL away, and with it the policy's
// right to evict it.

const (
	evictKeys    = 512 // in one entry
	maxEvictions = 6   // of one partition, queued or in flight
	// A partition gives up its turn if no eviction has ended for evictionTimeout ms, for example behind a long
	// script, and for evictionBackoff ms after an eviction that freed nothing.
	evictionTimeout = 100
	evictionBackoff = 20
	// A partition gets no turn while a transaction has held it for more than longTransaction ms.
	longTransaction = 20
)

// eviction is a batch that evicts keys instead of running commands.
type eviction struct {
	bytes  int64
	prefix string       // of the group; "" for the node's policy
	freed  atomic.Int64 // bytes of the victims, once they are chosen
}

// evictionState tracks the evictions of a partition that this node leads.
type evictionState struct {
	evictions  atomic.Int32             // queued or in flight
	choosing   atomic.Pointer[eviction] // its victims are not chosen yet; nil: there is none
	progressAt atomic.Int64             // ms; when an eviction last ended, or the first one began
	failedAt   atomic.Int64             // ms
	evictedTo  atomic.Uint64            // the last applied index when an eviction last succeeded
}

// takesEviction reports whether another eviction may be queued now.
func (s *evictionState) takesEviction() bool {
	return s.choosing.Load() == nil && s.evictions.Load() < maxEvictions
}

// cannotEvict reports whether other partitions must evict in place of this one.
func (pt *partition) cannotEvict(now int64) bool {
	if since := pt.since.Load(); since != 0 && now-since > longTransaction {
		return true
	}
	pt.mu.Lock()
	defer pt.mu.Unlock()
	return pt.logFull || pt.evictionStalled(now) || now-pt.failedAt.Load() < evictionBackoff
}

func (s *evictionState) evictionStalled(now int64) bool {
	return s.evictions.Load() > 0 && now-s.progressAt.Load() > evictionTimeout
}

// newEviction returns the batch of an eviction, which the caller must push.
func (pt *partition) newEviction(x *eviction) *batch {
	b := newBatch()
	b.p, b.flags, b.evict = pt.p, flagWrites, x
	pt.choosing.Store(x)
	if pt.evictions.Add(1) == 1 {
		pt.progressAt.Store(nowMs())
	}
	b.done = func(_ *batch, err error) {
		pt.progressAt.Store(nowMs())
		if err != nil || x.freed.Load() == 0 {
			pt.failedAt.Store(nowMs())
		} else {
			pt.evictedTo.Store(pt.lastIndex.Load())
		}
		pt.choosing.CompareAndSwap(x, nil)
		if pt.evictions.Add(-1) == 0 {
			pt.log.ks.SpareVictims(pt.p)
		}
		signal(pt.log.memory.wake)
	}
	return b
}

// noteChosen records the size of an eviction's victims, which counts as free from now on.
func (pt *partition) noteChosen(x *eviction, bytes int64) {
	x.freed.Store(bytes)
	pt.choosing.CompareAndSwap(x, nil)
	signal(pt.log.memory.wake)
}

// publishEvictions logs an empty entry if the log ends with an eviction. Followers learn of a
// commit from the next entry, and would otherwise keep the victims for up to two seconds.
func (pt *partition) publishEvictions() {
	if index := pt.evictedTo.Load(); index != 0 && index == pt.lastIndex.Load() && pt.leads.Load() {
		pt.proposeTick()
	}
}

// proposeEviction chooses the victims of a proposal of one eviction, and gives it to the log.
func (pt *partition) proposeEviction(pr *proposal) {
	b := pr.batches[0]
	named, known := pt.keysInFlight(pr)
	if !known {
		b.flags |= flagSpeculate // so it waits until nothing is in flight
		pt.requeue(pr)
		return
	}
	e, x := pt.head(kindEffects, pr.proposalID), b.evict
	entry := binary.AppendUvarint(e.appendHead(nil), 0) // no answers
	empty := len(entry)
	db := pt.log.ks.View()
	db.RestrictTo(pt.p)
	db.LockAll()
	freed := db.ChooseVictims(pt.p, x.prefix, x.bytes, evictKeys, func(n int, key []byte) bool {
		if named[string(key)] {
			return false
		}
		entry = appendEvicted(entry, e.version, n, key)
		return true
	})
	db.Unlock()
	pt.noteChosen(x, freed)
	if len(entry) == empty {
		pt.untrack(pr)
		b.done(b, nil)
		return
	}
	pr.entry = entry
	pt.log.cluster.Propose(pt.p, entry, pr.failed)
}

// keysInFlight returns the keys that the entries before a proposal name. Not known: one of them may change any key.
func (pt *partition) keysInFlight(last *proposal) (keys map[string]bool, known bool) {
	pt.mu.Lock()
	before := slices.Clone(pt.inflight)
	pt.mu.Unlock()
	keys = map[string]bool{}
	note := func(key []byte) bool {
		keys[string(key)] = true
		return true
	}
	for _, pr := range before {
		if pr.effects {
			return nil, false
		}
		if pr == last || len(pr.batches) == 0 { // a tick or the like, whose entry another goroutine makes
			continue
		}
		e, err := readEntry(pr.entry)
		if err != nil || e.kind != kindBatches {
			continue
		}
		for d := (pack.Reader{Rest: e.body}); d.More(); {
			var b batch
			if b.decode(&d); !pt.eachChanged(&b, note) {
				return nil, false
			}
		}
	}
	return keys, true
}

// runEvict is an eviction in a speculative run.
func (pt *partition) runEvict(x *eviction, kept *[]byte) {
	db := pt.call.DB
	db.Begin(pt.call.Now, true)
	freed := db.EvictIn(pt.p, x.prefix, x.bytes, evictKeys, func(n int, key []byte) {
		*kept = appendEvicted(*kept, db.Version(), n, key)
	})
	pt.noteChosen(x, freed)
}

// appendEvicted adds a victim to effects: a DEL without a time.
func appendEvicted(effects []byte, version uint8, db int, key []byte) []byte {
	e := protocol.Entry{Version: version, DB: uint32(db), Commands: [][][]byte{{[]byte("DEL"), key}}}
	return pack.AppendBytes(effects, protocol.AppendEntry(nil, &e))
}
