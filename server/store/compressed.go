package store

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/cachedserver/cached/server/store/codec"
	"github.com/cachedserver/cached/server/value"
)

// A compressed string keeps its kind, encoding, handle and charge. Its stored value is
//
//	lease header, if any | block | length of the plain payload u24 | dictionary slot u8
//
// The lease header stays uncompressed, because every lookup reads it.
const trailerLen = 4

// An entry's compression state shares a byte with its slack. It is 0 after every write.
const (
	isCompressed = 1 << 7
	isHot        = 1 << 6 // was expanded because it is read often
	wasRead      = 1 << 5 // with isCompressed or isHot: a read was sampled since the last aging pass

	incompressible = wasRead // without the other two bits
)

func (e entry) state() byte         { return e[4] &^ (everRead | slackEsc) }
func (e entry) setState(state byte) { e[4] = e[4]&(everRead|slackEsc) | state }
func (e entry) compressed() bool    { return e[4]&isCompressed != 0 }

// compressedOrHot reports whether the stripe counts the entry's bytes and samples its reads.
func (e entry) compressedOrHot() bool { return e[4]&(isCompressed|isHot) != 0 }

// Compressed reports whether the value is stored compressed, so that Pin would have to copy it.
func (v Value) Compressed() bool { return v.e().compressed() }

func plainLen(stored []byte) int { return int(u32(stored[len(stored)-trailerLen:]) & (1<<24 - 1)) }

// leaseLen returns the length of the lease header of a plain or compressed payload.
func leaseLen(payload []byte, leased bool) int {
	if leased {
		return value.LeaseLen(payload)
	}
	return 0
}

// appendCompressed appends the stored form of a payload. stripe.storeAs fills in the dictionary slot.
func appendCompressed(dst, payload []byte, leased bool, e *codec.Encoder, effort codec.Effort) []byte {
	header := leaseLen(payload, leased)
	dst = e.Append(append(dst, payload[:header]...), payload[header:], effort)
	return binary.LittleEndian.AppendUint32(dst, uint32(len(payload)))
}

// decompress returns the plain payload of a stored value, reusing buf.
func decompress(buf, stored []byte, leased bool, d *dictionary) []byte {
	header := leaseLen(stored, leased)
	buf = append(buf[:0], stored[:header]...)
	return codec.AppendDecoded(buf, stored[header:len(stored)-trailerLen], d.bytes, plainLen(stored)-header)
}

// plainBuffers hold the last two payloads that a view has decompressed. The view gives them back
// when it unlocks, so that idle connections keep none.
type plainBuffers struct{ last, previous []byte }

var plainBufferPool = sync.Pool{New: func() any { return new(plainBuffers) }}

// plainPayload returns the uncompressed payload of an entry.
func (v *view) plainPayload(s *stripe, e entry) []byte {
	stored := s.value(e)
	if !e.compressed() {
		return stored
	}
	if v.plain == nil {
		v.plain = plainBufferPool.Get().(*plainBuffers)
	}
	b := v.plain
	b.last, b.previous = decompress(b.previous, stored, e.leased(), s.dictionaries.of(stored).dictionary), b.last
	return b.last
}

// readPayload is plainPayload for a client's read, which may make the value hot.
func (v *view) readPayload(s *stripe, handle uint32, e entry) []byte {
	if !e.compressedOrHot() {
		return s.value(e)
	}
	s.sampleRead(handle, e)
	return v.plainPayload(s, e)
}

// saving returns the bytes by which an entry is smaller than its charge says.
func (s *stripe) saving(e entry) int64 {
	if !e.compressed() {
		return 0
	}
	stored := s.value(e)
	return int64(plainLen(stored) - len(stored))
}

// countState adds (sign 1) or removes (sign -1) an entry in the counts of its compression state.
func (s *stripe) countState(ix *index, e entry, sign int64) {
	if e.state()&isHot != 0 {
		s.hotBytes += sign * int64(s.valueLen(e))
	}
	if !e.compressed() {
		return
	}
	stored, saved := s.value(e), sign*s.saving(e)
	slot := s.dictionaries.of(stored)
	slot.values += sign
	slot.plainBytes += sign * int64(plainLen(stored))
	if ix.saved += saved; ix.db >= 0 {
		s.saved += saved
	}
}

// storeAs replaces an entry's value with another representation of the same payload. Snapshots, policies and
// the timer wheel are unaffected. stored must not point into the heap. d is its dictionary, if it is compressed.
func (s *stripe) storeAs(handle uint32, state byte, stored []byte, d *dictionary) {
	if state == isCompressed {
		slot, ok := s.slotFor(d)
		if !ok {
			return
		}
		stored[len(stored)-1] = slot
	}
	e := entry(s.heap.Bytes(handle))
	ix := s.ids[e.index()]
	s.countState(ix, e, -1)
	s.release(e)
	e = s.reallocate(handle, len(stored))
	copy(s.value(e), stored)
	e.setState(state)
	s.countState(ix, e, 1)
	s.tellIfChanged()
}

// reallocate moves an entry's header and key to a new block with room for n bytes of value. Shrinking the
// block in place would leave a hole that is too short for the next uncompressed value.
func (s *stripe) reallocate(handle uint32, n int) entry {
	header, _ := entry(s.heap.Bytes(handle)).body()
	size, large := header+n, header+n > s.heap.MaxBlock()
	if large {
		size = header + descLen
		s.compactBefore(n)
	}
	spare := s.heap.Alloc(size)
	copy(s.heap.Bytes(spare), s.heap.Bytes(handle)[:header])
	s.heap.Swap(handle, spare)
	s.heap.Free(spare)
	s.heap.MarkRun(handle, large)
	e := entry(s.heap.Bytes(handle))
	e.setSlack(len(e) - size)
	if e[0] &^= isLarge; large {
		e[0] |= isLarge
		s.allocRun(e.desc(), n, n, false)
	}
	return e
}

// storeAs is stripe.storeAs during a command, whose open Items must not move.
func (v *view) storeAs(s *stripe, handle uint32, state byte, stored []byte, d *dictionary) {
	s.heap.Quiet = v.opened
	s.storeAs(handle, state, stored, d)
	s.heap.Quiet = false
}

// copyCompressed is Copy for a compressed string without a lease. The copy is compressed too.
func (s *stripe) copyCompressed(e entry, to *DB, dst []byte) {
	stored, payload := slices.Clone(s.value(e)), to.v.plainPayload(s, e)
	d := s.dictionaries.of(stored).dictionary
	into, handle := to.put(dst, &shape{kind: String, enc: e.encoding(), valLen: len(payload), expire: e.expireAt()})
	copy(into.value(into.heap.Bytes(handle)), payload)
	if len(dst) <= keyMax {
		to.v.storeAs(into, handle, isCompressed, stored, d)
	}
}

// expandForEdit decompresses an entry that is about to be changed in place. No memory was reserved for that,
// so the stripe's previously expanded entry is compressed again if memory is short.
func (v *view) expandForEdit(s *stripe, handle uint32) {
	if s.resolve(s.lastExpanded) != nil {
		v.compressIfUrgent(s, s.lastExpanded.handle)
	}
	e := entry(s.heap.Bytes(handle))
	s.lastExpanded = s.refer(handle, e)
	v.storeAs(s, handle, 0, v.plainPayload(s, e), nil)
}

// entryRef identifies an entry while its stripe is unlocked. A handle alone may be reused for any block.
type entryRef struct {
	index        uint16
	frag, handle uint32
}

func (s *stripe) refer(handle uint32, e entry) entryRef {
	return entryRef{e.index(), s.ks.frag(s.sum(s.key(e))), handle}
}

// resolve returns the entry, which may have been overwritten, or nil if it was deleted.
func (s *stripe) resolve(r entryRef) entry {
	if e := s.indexed(r); e != nil && !s.ids[r.index].marks {
		return e
	}
	return nil
}

// indexed is resolve that also finds marks.
func (s *stripe) indexed(r entryRef) (e entry) {
	if int(r.index) >= len(s.ids) || s.ids[r.index] == nil {
		return nil
	}
	s.ids[r.index].next(uint64(r.frag), func(frag, handle uint32) bool {
		if frag == r.frag && handle == r.handle {
			e = s.heap.Bytes(handle)
		}
		return frag == r.frag
	})
	return e
}
