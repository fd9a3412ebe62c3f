package shard

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// Evictions. When its turn in the queue has come, the leader's policy chooses the victims, and an entry of
// effects names them. Every replica deletes them when it applies that entry, the leader too. So an eviction is in
// flight beside writes and other evictions, and no read waits for it.
//
// A key that an entry in flight names is no victim: the write may take its TTL away, and with it the policy's
// right to evict it.

// evictKeys is the maximum number of victims in one entry.
const evictKeys = 512

// newEviction returns the batch of an eviction, which the caller must push.
func (pt *partition) newEviction(x *memory.Eviction) *batch {
	b := newBatch()
	b.p, b.Flags, b.evict = pt.p, wire.FlagWrites, x
	b.done = func(_ *batch, err error) {
		if err == nil && x.Freed() != 0 {
			pt.evictedTo.Store(pt.lastIndex.Load())
		}
		x.End(err)
	}
	return b
}

// publishEvictions logs an empty entry if the log ends with an eviction. Followers learn of a
// commit from the next entry, and would otherwise keep the victims for up to two seconds.
func (pt *partition) publishEvictions() {
	if index := pt.evictedTo.Load(); index != 0 && index == pt.lastIndex.Load() && pt.Leads() {
		pt.proposeUnqueued(wire.KindTick, nil, nil)
	}
}

// proposeEviction chooses the victims of a proposal of one eviction, and gives it to the log.
func (pt *partition) proposeEviction(pr *proposal) {
	b := pr.batches[0]
	named, known := pt.keysInFlight(pr)
	if !known {
		b.Flags |= wire.FlagSpeculate // so it sees the changes of those entries
		pt.requeue(pr)
		return
	}
	e, x := pt.head(wire.KindEffects, pr.proposalID), b.evict
	entry := binary.AppendUvarint(e.AppendHead(nil), 0) // no answers
	empty := len(entry)
	db := pt.log.host.Keyspace.View()
	db.RestrictTo(pt.p)
	db.LockAll()
	freed := db.ChooseVictims(pt.p, x.Prefix, x.Due(), evictKeys, func(n int, key []byte) bool {
		if named[string(key)] {
			return false
		}
		entry = appendEvicted(entry, e.Version, n, key)
		return true
	})
	db.Unlock()
	x.Chosen(freed)
	if len(entry) == empty {
		pt.untrack(pr)
		b.done(b, nil)
		return
	}
	pr.entry = entry
	pt.propose(pr, nil)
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
		e, err := wire.ReadEntry(pr.entry)
		if err != nil || e.Kind != wire.KindBatches {
			continue
		}
		for d := (pack.Reader{Rest: e.Body}); d.More(); {
			var b batch
			if b.Decode(&d); !pt.eachChanged(&b, note) {
				return nil, false
			}
		}
	}
	return keys, true
}

// runEvict is an eviction in a speculative run.
func (pt *partition) runEvict(x *memory.Eviction, kept *[]byte) {
	db := pt.call.DB
	db.Begin(pt.call.Now, true)
	freed := db.EvictIn(pt.p, x.Prefix, x.Due(), evictKeys, func(n int, key []byte) {
		*kept = appendEvicted(*kept, db.Version(), n, key)
	})
	x.Chosen(freed)
}

// appendEvicted adds a victim to effects: a DEL without a time.
func appendEvicted(effects []byte, version uint8, db int, key []byte) []byte {
	e := protocol.Entry{Version: version, DB: uint32(db), Commands: [][][]byte{{[]byte("DEL"), key}}}
	return pack.AppendBytes(effects, protocol.AppendEntry(nil, &e))
}
