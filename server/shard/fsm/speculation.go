package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// Speculation holds the entries that a leader has run ahead of their commit:
//
//	keyspace = savepoint + entries (+ the open Draft)
//
// The entries commit in order. The reply cache learns an entry's answers only once it has committed, because the cache
// cannot be rolled back. A machine has at most one open speculation, which ends with Close or RollBack.
type Speculation struct {
	m          *Machine
	savepoint  *store.Snapshot // nil once it has ended
	entries    []aheadEntry
	remembered int                // how many entries are in the reply cache
	replies    uncommittedReplies // they refer to the entries
}

// aheadEntry is an entry whose changes the keyspace has. It holds a reference to raw.
type aheadEntry struct {
	raw     []byte
	batches []aheadBatch // of a wire.KindBatches entry
}

// aheadBatch records what the reply cache must learn when its entry commits.
type aheadBatch struct {
	wire.BatchID
	ran    bool // false for the retry of a batch that had already run
	answer []byte
}

// Speculate opens a speculation. The caller must not copy the result after its first use.
func (m *Machine) Speculate() Speculation {
	m.node.Engine.BeginUncommitted(m.p, 1)
	s := Speculation{m: m, savepoint: m.keys.Savepoint(m.p), entries: m.spareEntries, replies: replyMaps.Get().(uncommittedReplies)}
	m.speculating, m.spareEntries = true, nil
	m.observers.hold()
	return s
}

// Savepoint returns the keys as they were before the speculation, or nil once it has ended.
func (s *Speculation) Savepoint() *store.Snapshot { return s.savepoint }

// Lookup returns the answer for a batch that must not run, because it has run before or may have. The answer is valid
// until the machine next changes.
func (s *Speculation) Lookup(b *wire.Batch) (answer []byte, known bool) {
	if v, answer := s.replies.look(b.ID()); v != fresh && b.Seq != 0 {
		return v.answer(b, answer)
	}
	return s.m.lookUp(b)
}

// Apply executes a wire.KindBatches entry or an eviction before its commit. Both are deterministic, so followers get the
// same result. replies has an element per batch, with an empty answer.
func (s *Speculation) Apply(e *wire.Entry, replies []Reply) {
	m, x := s.m, aheadEntry{raw: e.Raw}
	if e.Kind != wire.KindBatches {
		m.redo(x)
		s.add(x)
		return
	}
	x.batches = make([]aheadBatch, len(replies))
	m.eachBatch(e, func(i int, b *wire.Batch) {
		answer, known := s.Lookup(b)
		if x.batches[i] = (aheadBatch{BatchID: b.ID(), ran: !known}); known {
			replies[i].Answer = slices.Clone(answer)
			m.skipBatch(e, b)
			return
		}
		replies[i].Answer = m.runBatch(e, b, replies[i].Client, nil)
		x.batches[i].answer = bytes.Clone(cacheable(b.Seq, e, replies[i].Answer))
		s.replies.keep(b.ID(), x.batches[i].answer, wire.ShortAnswer)
	})
	s.add(x)
}

func (s *Speculation) add(x aheadEntry) {
	bufpool.Retain(x.raw)
	s.entries = append(s.entries, x)
	s.m.node.Engine.BeginUncommitted(s.m.p, len(s.entries)+1)
}

// Remember adds the answers of the first entries, which have committed, to the reply cache.
func (s *Speculation) Remember(committed int) {
	for ; s.remembered < committed; s.remembered++ {
		x := s.entries[s.remembered]
		e := wire.MustReadEntry(x.raw)
		if e.Kind != wire.KindBatches {
			d := e.Answers()
			s.m.remember(&e, &d)
		}
		for _, b := range x.batches {
			switch {
			case b.Seq == 0:
			case b.ran:
				s.m.replies.keep(&e, b.Origin, b.Seq, b.answer)
			default:
				s.m.replies.of(b.Origin, b.Seq, e.Now) // a retry counts as a use
			}
		}
	}
}

// Adopt replaces Machine.Apply for the speculation's last entry, which has committed as e. Close must follow, except
// that the effects of a prepare entry stay uncommitted until its finish entry.
func (s *Speculation) Adopt(e *wire.Entry) {
	s.Remember(len(s.entries) - 1)
	switch e.Kind {
	case wire.KindBatches:
		s.Remember(len(s.entries))
	case wire.KindPrepare:
		s.m.prepared = e.Raw
	default:
		s.m.commitEffects(e)
	}
}

// Close ends the speculation and keeps its changes. drafting is set if a draft is still open, and may call Lookup.
func (s *Speculation) Close(drafting bool) {
	m := s.m
	m.node.Engine.EndUncommitted(m.p, math.MaxInt)
	m.observers.release(true)
	if m.speculating = false; s.savepoint == nil { // its rollback has failed
		return
	}
	s.savepoint.Close()
	if s.savepoint = nil; drafting {
		s.detach()
		return
	}
	for _, x := range s.entries {
		bufpool.Release(x.raw)
	}
	m.spareEntries, s.entries = wire.Emptied(s.entries), nil
	if len(s.replies) <= maxRecycledReplies {
		clear(s.replies)
		replyMaps.Put(s.replies)
	}
	s.replies = nil
}

// detach keeps the entries valid after the speculation has ended.
func (s *Speculation) detach() {
	for _, x := range s.entries {
		bufpool.Detach(x.raw)
	}
}

// RollBack ends the speculation, and keeps only the changes of its first entries, which have committed. After an error,
// the machine needs a snapshot.
func (s *Speculation) RollBack(committed int) (err error) {
	m, sn := s.m, s.savepoint
	if sn == nil {
		return errNoRollback
	}
	s.savepoint = nil
	s.detach()
	m.observers.release(false) // they see the committed entries again when these are redone below
	if sn.RollBack() {
		sn.EachLedger(func(state []byte) { err = m.keys.RestoreLedger(m.p, state) })
		sn.Close()
	} else {
		err = m.reload(sn)
	}
	if err != nil {
		return err
	}
	m.node.Engine.EndUncommitted(m.p, committed)
	s.Remember(committed)
	m.call.Silent = true
	for _, x := range s.entries[:committed] {
		m.redo(x)
	}
	m.call.Silent, m.speculating = false, false
	return nil
}

// redo applies the changes of an entry to the keyspace, without updating the reply cache.
func (m *Machine) redo(x aheadEntry) {
	e := wire.MustReadEntry(x.raw)
	if e.Kind != wire.KindBatches {
		d := e.Answers()
		wire.SkipAnswers(&d)
		m.begin(&e)
		m.replayEffects(&e, &d)
		return
	}
	defer m.db.MuteLookups(m.db.MuteLookups(true))
	m.eachBatch(&e, func(i int, b *wire.Batch) {
		if x.batches[i].ran {
			bufpool.Release(m.runBatch(&e, b, 0, nil))
		} else {
			m.skipBatch(&e, b)
		}
	})
}

// errNoRollback means that the replica needs a resync.
var errNoRollback = errors.New("this node cannot roll back its uncommitted writes")

// reloadStep is how many bytes of a savepoint reload encodes at a time.
const reloadStep = 256 << 10

// reload replaces the whole partition with the contents of a savepoint, and closes the savepoint.
func (m *Machine) reload(sn *store.Snapshot) error {
	// The partition is in memory twice until the savepoint is closed, so a node reloads one at a time.
	m.node.reloading.Lock()
	defer m.node.reloading.Unlock()
	m.keys.Clear(m.p) // the savepoint keeps the old heap
	defer sn.Close()
	var step bytes.Buffer
	out := rdb.NewWriter(&step, rdb.Options{Created: true})
	sn.EachLedger(out.Ledger)
	for {
		more, err := writeSomeKeys(out, sn, reloadStep)
		if err != nil {
			return fmt.Errorf("%w: %w", errNoRollback, err)
		}
		if err := m.load(&step); err != nil || !more {
			return err
		}
		m.keys.Reservations().Overdraw(0) // each step leaves garbage faster than the periodic accounting notices it
		step.Reset()
		out = rdb.NewWriter(&step, rdb.Options{Created: true})
	}
}

// replyMaps holds empty uncommittedReplies.
var replyMaps = sync.Pool{New: func() any { return uncommittedReplies{} }}

// maxRecycledReplies limits the cost of clearing a recycled map, which never shrinks.
const maxRecycledReplies = 512
