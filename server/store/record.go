package store

import (
	"github.com/cachedserver/cached/server/store/heap"
	"github.com/cachedserver/cached/server/value"
	"github.com/cachedserver/cached/server/value/tree"
)

// Record is one key of a snapshot, good until the next Next. It is a value.Item to
// be read; one in chunks only within View.
type Record struct {
	DB       int
	Key      []byte
	Kind     Kind
	ExpireAt int64  // ms, 0 never
	Created  uint32 // for DB.SetCreated; 0 unless the key is a value under a policy with records

	enc     uint8
	payload []byte
	pin     *Pin
	patch   *patch        // of a long string in a savepoint; payload is empty until Next returns the record
	chunks  *snapshotTree // nil: payload is all there is
	view    *snapshotView // of chunks
	kept    int64         // bytes charged
	leased  bool          // payload begins with a value.Lease
	dead    bool          // and one of its tags was invalidated

	dictionary *dictionary // not nil: payload is compressed until Next returns the record
}

func (r *Record) bytes() int64 { return int64(len(r.Key)+len(r.payload)) + 96 }

// heapBytes estimates the Go heap of a kept record, including the allocator's rounding.
func (r *Record) heapBytes() int64 {
	n := r.kept
	if r.pin != nil {
		n -= int64(len(r.payload))
	}
	return n + n/8
}

// release gives back what was kept for the record. If it is in chunks its stripe is
// locked.
func (r *Record) release(sn *Snapshot) {
	if r.pin != nil {
		r.pin.Release()
	}
	if r.patch != nil {
		r.patch.release()
	}
	if r.kept != 0 {
		sn.charge(-r.kept, -r.heapBytes())
	}
	if r.chunks != nil {
		r.chunks.end()
	}
}

// Encoding is the form of the payload.
func (r *Record) Encoding() uint8 { return r.enc }

// Payload is the value's bytes.
func (r *Record) Payload() []byte { return r.payload }

// Memory is where the chunks of the value were.
func (r *Record) Memory() tree.Memory { return (*snapshotMemory)(r.chunks) }

// Resize must not be called.
func (*Record) Resize(int) []byte { panic("internal error: cannot modify a snapshot") }

// SetEncoding must not be called.
func (*Record) SetEncoding(uint8) { panic("internal error: cannot modify a snapshot") }

// FreeChunks must not be called.
func (*Record) FreeChunks([]byte) { panic("internal error: cannot modify a snapshot") }

// Charge must not be called.
func (*Record) Charge(int64) { panic("internal error: cannot modify a snapshot") }

var _ value.Item = (*Record)(nil)

// Int is the number, if the string is kept as one.
func (r *Record) Int() (int64, bool) {
	if r.Kind != String || encodingOf[String][r.enc] != Int {
		return 0, false
	}
	return decodeInt(r.payload), true
}

// Leased tells whether the payload begins with a value.Lease. dead: one of its tags was
// invalidated before the mark, so that nobody is to see the value.
func (r *Record) Leased() (yes, dead bool) { return r.leased, r.dead }

// InSteps tells whether the value is large, to be read in steps, each in View.
func (r *Record) InSteps() bool { return r.chunks != nil }

// View runs a step of reading a value in chunks, under its stripe's lock. It skips the step and returns false if the
// snapshot has been aborted, because the chunks may have been freed. Next then returns the error.
func (r *Record) View(step func()) (ran bool) {
	r.view.s.mu.Lock()
	defer r.view.s.mu.Unlock()
	if ran = r.view.sn.Err() == nil; ran {
		step()
	}
	return ran
}

// record makes the record of an entry. Its bytes are appended to copies, or lie on
// their own if that is nil.
func (p *snapshotView) record(copies []byte, handle uint32, e entry, db int) (Record, []byte) {
	s := p.s
	r := Record{DB: db, Kind: e.kind(), ExpireAt: e.expireAt(), Created: p.creation(handle), enc: e[0] >> 3 & 3}
	key, val := s.key(e), s.value(e)
	r.leased = e.leased()
	r.dead = r.leased && !p.ledger.current(val)
	if e.compressed() {
		r.dictionary = p.dictionaries.of(val).dictionary
	}
	pinned := e[0]&isLarge != 0 && r.Kind == String && !e.compressed() // collections are changed in place
	at := len(copies)
	copies = append(copies, key...)
	if !pinned {
		copies = append(copies, val...)
	}
	end := at + len(key)
	r.Key, r.payload = copies[at:end:end], copies[end:len(copies):len(copies)]
	if pinned && p.sn.savepoint {
		r.patch = newPatch(p.sn, e)
	} else if pinned {
		v := Value{&view{ks: s.ks}, s, heap.Lend(e, handle)}
		r.pin = v.Pin()
		r.payload = val // with what r.pin leaves out
	}
	if e.chunked() {
		r.chunks, r.view = p.newTree(handle), p
	}
	return r, copies
}
