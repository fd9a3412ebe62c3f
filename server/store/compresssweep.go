package store

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store/codec"
)

// Writes keep no list of uncompressed values. Two cursors walk the indexes instead:
//
//	pass     visits a stripe that has changed; compresses new values and those that are no longer hot
//	review   visits all stripes after a dictionary was trained or retired; retries the other values
//
// A step copies some values, encodes them with no stripe locked, and stores those that have not changed.
const (
	sweepEntries = 256      // visited in one step
	sweepBytes   = 16 << 10 // copied in one step, plus the rest of the last value
	reviewEvery  = 8        // while passes have work, every eighth step belongs to the review

	passInterval = 1000 // ms between the passes of a stripe
	dirtyShare   = 64   // if memory is short, a pass starts as soon as this share of the keys was written
	minIdle      = 2    // seconds; a value that was used more recently is compressed only if memory is short

	// Work is measured in encoded bytes. Saving memory earns credit, and work spends it.
	visitCost     = 4
	creditPerByte = 32
	maxCredit     = 2 << 20
	// The data counts as incompressible after this many bytes earned no credit, which is enough to try a dictionary.
	maxWasted = 4 << 20
)

// CompressStatus is the result of CompressStep.
type CompressStatus uint8

// The results of CompressStep.
const (
	CompressIdle         CompressStatus = iota // nothing is due
	CompressUnproductive                       // work remains, but recent steps saved little memory
	CompressProductive                         // work remains, and deserves the full CPU budget
	CompressWasted                             // work remains, but this step and many before it encoded incompressible values
)

// sweeper is the state of background compression. Its lock is taken before a stripe's.
type sweeper struct {
	reviewDue atomic.Bool

	mu           sync.Mutex
	pass, review sweepCursor
	now          int64 // ms
	retiredAt    int64 // ms; the last call of retireDictionaries
	short        bool  // more than half of maxmemory is in use
	aging        bool  // the current pass is an aging pass
	steps        uint
	credit       int
	wasted       int64 // bytes of values that did not shrink since there last was credit

	batch                  []candidate
	copies, plain, encoded []byte
}

type sweepCursor struct {
	active        bool
	stripe, index int
	from          uint64
}

// passRecord describes a stripe at the start of its last pass.
type passRecord struct {
	at, agedAt          int64 // ms
	writes, readSampler uint32
	incomplete          bool // the pass has skipped a value
}

// candidate is a copy of a stored value.
type candidate struct {
	entryRef
	stored     []byte
	dictionary *dictionary // nil: not compressed
	leased     bool
	fresh      bool // never encoded before
}

// CompressStep does about 0.2 ms of background compression, or more if it meets a long value or trains a
// dictionary. No stripe may be locked.
func (ks *Keyspace) CompressStep(now int64) CompressStatus {
	if ks.Compression() == CompressionOff {
		return CompressIdle
	}
	c, w := &ks.compression, &ks.compression.sweeper
	w.mu.Lock()
	defer w.mu.Unlock()
	c.replayBefore.Store(min(max(c.replayBefore.Load(), now-replayAge), now))
	w.now, w.short = now, ks.Over() > -reserve.HalfFull.Of(ks.MaxMemory()) || ks.Compression() == CompressionForced
	w.steps++
	w.startReview(ks)
	wastedBefore := w.wasted
	switch {
	case !(w.review.active && w.steps%reviewEvery == 0) && w.stepPass(ks):
	case w.review.active:
		w.stepReview(ks)
	default:
		w.batch, w.copies, w.plain, w.encoded = nil, nil, nil, nil
		return CompressIdle
	}
	return w.stepStatus(c, wastedBefore)
}

// stepStatus rates the step that has just ended.
func (w *sweeper) stepStatus(c *compression, wastedBefore int64) CompressStatus {
	if w.credit = min(max(w.credit, 0), maxCredit); w.credit > 0 {
		w.wasted = 0
		return CompressProductive
	}
	// New data may shrink only with a new dictionary, and at this pace the trainer's pause could last many minutes.
	if w.wasted/maxWasted > wastedBefore/maxWasted {
		c.mu.Lock()
		c.trainer.EndPause()
		c.mu.Unlock()
	}
	if w.wasted > max(wastedBefore, maxWasted) {
		return CompressWasted
	}
	return CompressUnproductive
}

// CompressReplayed takes the place of the background steps while a log is replayed. When memory gets short,
// it compresses the values that were built in place, for example by APPEND. No stripe may be locked.
func (ks *Keyspace) CompressReplayed() {
	for now := ks.compression.replayBefore.Load(); ks.Over() > -reserve.MostlyFull.Of(ks.MaxMemory()) && ks.CompressStep(now) != CompressIdle; {
	}
}

// elapsed reports whether an interval has passed since a time, or the clock was set back.
func (w *sweeper) elapsed(since, interval int64) bool {
	return w.now-since >= interval || w.now < since
}

func (w *sweeper) startReview(ks *Keyspace) {
	if w.review.active {
		return
	}
	w.review = sweepCursor{active: w.reviewDue.Swap(false)}
	if w.elapsed(w.retiredAt, agingInterval) {
		w.retiredAt = w.now
		w.review.active = ks.retireDictionaries() || w.review.active
	}
}

func (w *sweeper) stepReview(ks *Keyspace) {
	if w.sweep(&ks.stripes[w.review.stripe], &w.review, needsReview) {
		next := w.review.stripe + 1
		w.review = sweepCursor{active: next < len(ks.stripes), stripe: next}
	}
}

func needsReview(s *stripe, e entry) bool {
	if e.compressed() {
		return s.dictionaries.of(s.value(e)).dictionary != s.ks.compression.current.Load()
	}
	return e.state() == incompressible
}

// stepPass continues the current pass, or finds the next stripe with work. It returns false if none has any.
func (w *sweeper) stepPass(ks *Keyspace) bool {
	if w.pass.active {
		w.pass.active = !w.sweep(&ks.stripes[w.pass.stripe], &w.pass, w.visit)
		return true
	}
	for range ks.stripes {
		s := &ks.stripes[(w.pass.stripe+1)%len(ks.stripes)]
		s.mu.Lock()
		expanded := w.expandHot(s)
		w.pass = sweepCursor{stripe: s.number, active: w.startPass(s)}
		s.mu.Unlock()
		if w.pass.active || expanded > 0 {
			return true
		}
	}
	return false
}

// startPass reports whether a pass of a stripe is due, and records its start if so.
func (w *sweeper) startPass(s *stripe) bool {
	last := &s.lastPass
	written := int64(s.writes - last.writes)
	w.aging = (s.hotBytes > 0 || s.readSampler != last.readSampler) && w.elapsed(last.agedAt, agingInterval)
	switch {
	case w.aging:
		last.agedAt, last.readSampler = w.now, s.readSampler
	case w.short && written > int64(s.keys()/dirtyShare):
	case (written > 0 || last.incomplete) && w.elapsed(last.at, passInterval):
	default:
		return false
	}
	last.at, last.writes, last.incomplete = w.now, s.writes, false
	return true
}

// visit ages an entry, and reports whether the pass should compress it.
func (w *sweeper) visit(s *stripe, e entry) bool {
	state := e.state()
	if w.aging && e.compressedOrHot() {
		e.setState(state &^ wasRead)
		return state == isHot
	}
	if state != 0 || !s.mayCompress(e) {
		return false
	}
	if !w.short && e.idle(w.now) < minIdle {
		s.lastPass.incomplete = true
		return false
	}
	return true
}

// sweep compresses the next wanted values of a stripe, and reports whether the cursor has reached its end.
func (w *sweeper) sweep(s *stripe, at *sweepCursor, wanted func(*stripe, entry) bool) (done bool) {
	s.mu.Lock()
	epoch := s.ks.compression.epoch.Load()
	w.collect(s, at, wanted)
	done = at.index >= len(s.ids)
	s.mu.Unlock()
	for _, c := range w.batch {
		w.compress(s, c, epoch)
	}
	clear(w.batch)
	return done
}

// collect copies the wanted values among the next entries into the batch.
func (w *sweeper) collect(s *stripe, at *sweepCursor, wanted func(*stripe, entry) bool) {
	w.batch, w.copies = w.batch[:0], w.copies[:0]
	visited, lastFrag := 0, uint32(0)
	full := func() bool { return visited >= sweepEntries || len(w.copies) >= sweepBytes }
	for ; at.index < len(s.ids) && !full(); visited++ {
		ix := s.ids[at.index]
		if ix == nil || ix.db < 0 || ix.marks || at.from >= 1<<32 {
			at.index, at.from = at.index+1, 0
			continue
		}
		at.from = ix.nextEntries(at.from, func(frag, handle uint32) bool {
			if full() && frag != lastFrag { // a cursor cannot split a fragment
				return false
			}
			visited, lastFrag = visited+1, frag
			if e := entry(s.heap.Bytes(handle)); wanted(s, e) {
				c, start := s.candidate(entryRef{ix.id, frag, handle}, e), len(w.copies)
				w.copies = append(w.copies, c.stored...)
				c.stored = w.copies[start:]
				w.batch = append(w.batch, c)
			}
			return true
		})
	}
	w.credit -= visited * visitCost
}

// candidate describes an entry. Its stored bytes are not copied yet.
func (s *stripe) candidate(ref entryRef, e entry) candidate {
	c := candidate{entryRef: ref, stored: s.value(e), leased: e.leased(), fresh: e.state() == 0}
	if e.compressed() {
		c.dictionary = s.dictionaries.of(c.stored).dictionary
	}
	return c
}

// unchanged reports whether an entry, which may be nil, still holds a candidate's value.
func (s *stripe) unchanged(e entry, c candidate) bool {
	if e == nil || !e.compressed() && !s.mayCompress(e) {
		return false
	}
	now := s.candidate(c.entryRef, e)
	return now.dictionary == c.dictionary && now.leased == c.leased && bytes.Equal(now.stored, c.stored)
}

// compress encodes a candidate, and stores the result if it is an improvement.
func (w *sweeper) compress(s *stripe, c candidate, epoch uint32) {
	r := encodeRequest{payload: c.stored, leased: c.leased, sample: c.fresh, epoch: epoch, effort: codec.Fast}
	if c.dictionary != nil {
		w.plain = decompress(w.plain, c.stored, c.leased, c.dictionary)
		r.payload = w.plain
	}
	stored, d := s.ks.encode(w.encoded, r)
	w.encoded, w.credit = stored, w.credit-len(r.payload)
	if c.dictionary != nil && len(stored) > len(c.stored) && !c.dictionary.retired.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch e := s.resolve(c.entryRef); {
	case d == nil || !s.unchanged(e, c):
		s.lastPass.incomplete = true
	case s.ks.savesEnough(stored):
		s.storeAs(c.handle, isCompressed, stored, d)
		w.credit += creditPerByte * (len(c.stored) - len(stored))
	case e.compressedOrHot():
		s.storeAs(c.handle, incompressible, r.payload, nil)
	default:
		e.setState(incompressible)
		w.wasted += int64(len(r.payload))
	}
}
