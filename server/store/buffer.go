package store

import (
	"sync"

	"github.com/cachedserver/cached/server/store/heap"
)

// LongString is the length from which a string is better received into a Buffer than copied.
const LongString = 1 << 20

const (
	// maxReserved bounds the bytes of all Buffers that are reserved and not written yet. They are address
	// space alone, but a client may announce them without ever sending them.
	maxReserved = 1 << 30
	// bufferWindow is how much of a Buffer becomes resident at a time, in about 0.1 ms.
	bufferWindow = 256 << 10
)

// Buffer is a run that a long string is written into before there is a key for it. SetString takes
// the run over when it is given the Buffer's bytes, so that nothing is copied under a stripe's lock.
// The bytes stay as they are until Release, whatever happens to that key.
//
// Its owner charges Held to the keyspace. One goroutine may use it at a time.
type Buffer struct {
	ks       *Keyspace
	run      heap.Run
	bytes    []byte
	written  int
	resident int // written <= resident <= len(bytes)
}

// buffers knows the Buffers of a keyspace. Its lock is a leaf.
type buffers struct {
	mu       sync.Mutex
	reserved int64             // bytes that are not resident yet
	full     map[*byte]*Buffer // by their first byte; those that are written and not taken over
}

// Reserve returns a Buffer of n bytes, or nil if too many are reserved. It makes no further page resident.
func (ks *Keyspace) Reserve(n int) *Buffer {
	if !ks.buffers.reserve(n) {
		return nil
	}
	run, resident := ks.arena.Reuse(n), n
	if run == 0 {
		run, resident = ks.arena.Reserve(n), 0
	}
	ks.buffers.reserve(-resident)
	ks.pins.take(run)
	return &Buffer{ks: ks, run: run, bytes: ks.arena.Bytes(run, n), resident: resident}
}

// Next returns where the next bytes belong, so that they can be read there; it is empty once all are
// written.
func (b *Buffer) Next() []byte {
	if n := min(bufferWindow, len(b.bytes)-b.resident); b.written == b.resident && n > 0 {
		b.ks.arena.Populate(b.bytes[b.resident:][:n])
		b.resident += n
		b.ks.buffers.reserve(-n)
	}
	return b.bytes[b.written:b.resident]
}

// Write appends p, which must fit. It copies nothing if p is the start of what Next returned.
func (b *Buffer) Write(p []byte) {
	for len(p) > 0 {
		next := b.Next()
		n := min(len(p), len(next))
		if &p[0] != &next[0] {
			copy(next, p)
		}
		b.written, p = b.written+n, p[n:]
	}
	if b.written == len(b.bytes) {
		b.ks.buffers.offer(b)
	}
}

// Held is how many bytes are resident.
func (b *Buffer) Held() int { return b.resident }

// Bytes returns what was written.
func (b *Buffer) Bytes() []byte { return b.bytes[:b.written] }

// Release gives the Buffer up; a key that has taken it over keeps the run. Any goroutine may call it, once.
func (b *Buffer) Release() {
	ks := b.ks
	taken := b.written == len(b.bytes) && ks.buffers.take(b.bytes) == nil
	ks.buffers.reserve(b.resident - len(b.bytes))
	ks.pins.release(ks, b.run, 0)
	if !taken {
		page := ks.arena.PageSize()
		held := int64(ks.arena.Pages(b.resident) * page)
		ks.arena.Commit(held) // until it is given back, in steps
		ks.freeRun(b.run, ks.arena.Pages(len(b.bytes))*page, held)
	}
	b.bytes = nil
}

// reserve adds to what is reserved; false: that would be too much.
func (bs *buffers) reserve(n int) bool {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if bs.reserved+int64(n) > maxReserved {
		return false
	}
	bs.reserved += int64(n)
	return true
}

func (bs *buffers) offer(b *Buffer) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if bs.full == nil {
		bs.full = map[*byte]*Buffer{}
	}
	bs.full[&b.bytes[0]] = b
}

// take returns the Buffer whose bytes val is, to its first caller only; else nil.
func (bs *buffers) take(val []byte) *Buffer {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	b := bs.full[&val[0]]
	if b == nil || len(b.bytes) != len(val) {
		return nil
	}
	delete(bs.full, &val[0])
	return b
}

// setBuffer is SetString for a string that may be a Buffer; false: it is none, and nothing was done.
func (db *DB) setBuffer(key, val []byte, expireAt int64) bool {
	if len(key) > keyMax { // it would lie in the run, before the value
		return false
	}
	b := db.v.ks.buffers.take(val)
	if b != nil {
		db.put(key, &shape{kind: String, enc: Raw, valLen: len(val), expire: expireAt, run: b.run})
	}
	return b != nil
}

// adoptBuffer makes the run of a Buffer that of a descriptor. It is shared: the Buffer pins it.
func (s *stripe) adoptBuffer(d desc, r heap.Run, length int) {
	pages := s.ks.arena.Pages(length)
	d.set(uint32(r), pages, length)
	d.share()
	s.commit(pages)
}
