package replicate

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
)

// FeedOptions are fixed for the life of a feed.
type FeedOptions struct {
	// Plain turns a command that ran at a time into one that any Redis does the
	// same with. foreign: none does. nil: the readers are cached, and get the
	// journal's records as they are.
	Plain func(args [][]byte, now int64) (plain [][]byte, foreign bool)
	// Charge is told how the memory of the feed changes.
	Charge func(delta int64)
	Keep   func() int64 // bytes that are kept in any case (repl-backlog-size)
}

// Feed is the writes of a node as a stream of commands. Its bytes are numbered from
// 1; a position is how many come before it.
//
//	first <= position of any reader <= end,  end - first <= Keep, or what the
//	slowest reader has not read yet
//
// Append is called under stripes' locks: it takes mu, which is a leaf, and waits for
// nothing.
type Feed struct {
	o FeedOptions

	mu      sync.Mutex // guards what follows
	id      string
	chunks  [][]byte
	first   int64 // position of the first byte of chunks
	end     int64
	db      int   // selected at the end; -1: none
	foreign int64 // position behind the last command that no Redis knows
	readers map[*Reader]struct{}

	entries []*protocol.Entry
}

// Reader is one that a feed is sent to.
type Reader struct {
	feed    *Feed
	wake    chan struct{} // there is more
	at      int64         // guarded by feed.mu; position
	failed  error         // guarded by feed.mu; it cannot go on
	largest int64         // guarded by feed.mu; the largest record since it last had nothing to read
}

// chunkSize is how much of a feed is kept and let go at once.
const chunkSize = 64 << 10

// ErrForeign ends a reader that is no cached when a command comes that no Redis up
// to 7.2 knows.
var ErrForeign = errors.New("cannot replicate a command, because Redis 7.2 replicas do not support it")

// NewFeed returns a feed that begins now.
func NewFeed(o FeedOptions) *Feed {
	return &Feed{o: o, id: NewID(), db: -1, readers: map[*Reader]struct{}{}}
}

// NewID returns a name for a history that nobody has had before.
func NewID() string {
	var b [20]byte
	rand.Read(b[:]) // never fails, by its contract
	return hex.EncodeToString(b[:])
}

// Position is the end of the feed.
func (f *Feed) Position() Position {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Position{ID: f.id, Offset: f.end}
}

// Kept is from which position on how many bytes are kept.
func (f *Feed) Kept() (first, bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.first, f.end - f.first
}

// Attach adds a reader that begins at the present end. To be called while nothing
// can change, so that this is the state that it has.
func (f *Feed) Attach() (*Reader, Position) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.db = -1 // whoever begins here has no database selected
	return f.attach(f.end), Position{ID: f.id, Offset: f.end}
}

// Resume adds a reader that has all before a position. False: what comes behind it
// is not kept, or it is of another history.
func (f *Feed) Resume(p Position) (*Reader, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if p.ID != f.id || p.Offset < max(f.first, f.foreign) || p.Offset > f.end {
		return nil, false
	}
	return f.attach(p.Offset), true
}

func (f *Feed) attach(at int64) *Reader {
	r := &Reader{feed: f, wake: make(chan struct{}, 1), at: at}
	f.readers[r] = struct{}{}
	r.rouse()
	return r
}

// Detach ends a reader.
func (r *Reader) Detach() {
	f := r.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.readers, r)
	f.trim()
}

// Close forgets all that is kept. Readers fail.
func (f *Feed) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for r := range f.readers {
		r.fail(errFeedEnded)
	}
	for _, c := range f.chunks {
		f.o.Charge(-int64(cap(c)))
		bufpool.Release(c)
	}
	f.chunks = nil
	f.first = f.end
}

// Append adds a record of the node's journal: entries, each behind its length. What
// is more than one command happens at one instant.
func (f *Feed) Append(entries []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	start := f.end
	if f.o.Plain == nil {
		f.writeCommand([][]byte{[]byte(Record), entries})
		f.publish(start)
		return
	}
	f.entries = f.entries[:0]
	defer func() { clear(f.entries) }() // they refer to the record
	n := 0
	for rest := entries; len(rest) > 0; {
		e, left, err := cut(rest)
		if err != nil {
			f.failAll(err)
			return
		}
		f.entries, rest = append(f.entries, e), left
		n += len(e.Commands)
	}
	if n == 0 {
		return
	}
	if n > 1 {
		f.turnTo(int(f.entries[0].DB))
		f.writeCommand([][]byte{[]byte("MULTI")})
	}
	for _, e := range f.entries {
		f.turnTo(int(e.DB))
		for _, args := range e.Commands {
			f.translate(args, e.Now)
		}
	}
	if n > 1 {
		f.writeCommand([][]byte{[]byte("EXEC")})
	}
	f.publish(start)
}

func (f *Feed) translate(args [][]byte, now int64) {
	plain, foreign := f.o.Plain(args, now)
	if foreign {
		f.foreign = f.end + 1 // nobody goes on across it
		f.failAll(fmt.Errorf("%w: %s", ErrForeign, named(args)))
	}
	f.writeCommand(plain)
}

// named is a command with its first argument, a key.
func named(args [][]byte) string {
	text := string(args[0])
	if len(args) > 1 {
		text += " " + strconv.Quote(string(args[1][:min(len(args[1]), 100)]))
	}
	return text
}

// Record is the command by which cached sends cached a record of its journal.
const Record = "CACHED.RECORD"

// Entries calls f for the entries of a record.
func Entries(record []byte, f func(*protocol.Entry) error) error {
	for len(record) > 0 {
		e, rest, err := cut(record)
		if err != nil {
			return err
		}
		if err := f(e); err != nil {
			return err
		}
		record = rest
	}
	return nil
}

func (f *Feed) turnTo(db int) {
	if f.db != db {
		f.writeCommand([][]byte{[]byte("SELECT"), strconv.AppendInt(nil, int64(db), 10)})
		f.db = db
	}
}

// Tell adds a command that is no write: PING, PUBLISH, REPLCONF GETACK.
func (f *Feed) Tell(args ...[]byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	start := f.end
	f.writeCommand(args)
	f.publish(start)
}

// writeCommand encodes a command directly into the chunks, so that a large one needs no other buffer.
func (f *Feed) writeCommand(args [][]byte) {
	f.writeHeader('*', len(args))
	for _, a := range args {
		f.writeHeader('$', len(a))
		f.write(a)
		f.write([]byte("\r\n"))
	}
}

func (f *Feed) writeHeader(kind byte, n int) {
	var buf [24]byte
	f.write(append(strconv.AppendInt(append(buf[:0], kind), int64(n), 10), "\r\n"...))
}

// write appends b to the feed. It trims before each new chunk, so that a feed without readers stays at its size.
func (f *Feed) write(b []byte) {
	for len(b) > 0 {
		last := len(f.chunks) - 1
		if last < 0 || len(f.chunks[last]) == cap(f.chunks[last]) {
			f.trim()
			f.chunks = append(f.chunks, bufpool.Get(chunkSize)[:0:chunkSize])
			f.o.Charge(chunkSize)
			last = len(f.chunks) - 1
		}
		c := f.chunks[last]
		n := min(len(b), cap(c)-len(c))
		f.chunks[last] = append(c, b[:n]...)
		f.end += int64(n)
		b = b[n:]
	}
}

// publish wakes the readers for the record that begins at start.
func (f *Feed) publish(start int64) {
	f.trim()
	for r := range f.readers {
		if r.at == start || f.end-start > r.largest {
			r.largest = f.end - start
		}
		r.rouse()
	}
}

// trim lets go what nobody has to read any more.
func (f *Feed) trim() {
	keep := f.end - f.o.Keep()
	for r := range f.readers {
		if r.failed == nil {
			keep = min(keep, r.at)
		}
	}
	for len(f.chunks) > 0 && f.first+int64(len(f.chunks[0])) <= keep && len(f.chunks[0]) == cap(f.chunks[0]) {
		f.o.Charge(-int64(cap(f.chunks[0])))
		f.first += int64(len(f.chunks[0]))
		bufpool.Release(f.chunks[0])
		f.chunks[0] = nil
		f.chunks = f.chunks[1:]
	}
}

func (f *Feed) failAll(err error) {
	for r := range f.readers {
		r.fail(err)
	}
}

// fail ends a reader. Called with the feed's mu held.
func (r *Reader) fail(err error) {
	if r.failed == nil {
		r.failed = err
	}
	r.rouse()
}

func (r *Reader) rouse() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Wake is told when there is more to read, or the reader has failed.
func (r *Reader) Wake() <-chan struct{} { return r.wake }

// Lag is how many bytes the reader has not read yet.
func (r *Reader) Lag() int64 {
	r.feed.mu.Lock()
	defer r.feed.mu.Unlock()
	return r.feed.end - r.at
}

// Backlog is Lag without the bytes that the feed keeps in any case, and without the largest record, so that any write fits.
func (r *Reader) Backlog() int64 {
	f := r.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	return max(f.end-r.at-max(r.largest, f.o.Keep()), 0)
}

// Next returns a copy of what comes next, at most a chunk; nil: nothing yet.
func (r *Reader) Next() ([]byte, error) {
	f := r.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.failed != nil {
		return nil, r.failed
	}
	if r.at == f.end {
		return nil, nil
	}
	at := r.at - f.first // all chunks but the last are full
	b := append([]byte(nil), f.chunks[at/chunkSize][at%chunkSize:]...)
	r.at += int64(len(b))
	f.trim()
	return b, nil
}

// cut takes the first entry off a record.
func cut(b []byte) (e *protocol.Entry, rest []byte, err error) {
	n, k := binary.Uvarint(b)
	if k <= 0 || n > uint64(len(b)-k) {
		return nil, nil, protocol.ErrEntry
	}
	e, err = protocol.DecodeEntry(b[k : k+int(n)])
	return e, b[k+int(n):], err
}
