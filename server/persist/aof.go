package persist

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/engine"
)

// Sync says when the append-only file is synced to disk.
type Sync int32

// The policies, under the names of appendfsync.
const (
	SyncEverySecond Sync = iota
	SyncAlways
	SyncNever
)

// AOFOptions are fixed when an append-only file is opened.
type AOFOptions struct {
	Folder string
	Name   string       // base name of the files
	Keys   *atrest.Ring // that new files are encrypted with; nil: they are in the clear
	// Fault is told when the log cannot be written, and, with nil, that it can
	// again. After a failed sync nobody can know what is on disk: then fatal.
	Fault func(err error, fatal bool)
}

// AOF keeps what changes the keyspace, as entries in the order in which they take
// effect. A file of it is
//
//	"CACHEDLOG1\n" | record ...     record: u32 length | u32 CRC-32C | entries
//
// with all numbers little-endian; encrypted ones are drawn in increment.go. A record is the entries (protocol.Entry) of what
// happened at one instant, each behind its length as uvarint; it counts as a whole
// or not at all.
//
// Append gathers records under the stripes' locks; Commit, the barrier before
// replies, writes what all have gathered, and with SyncAlways syncs it. So the death
// of the process alone loses nothing that was acknowledged, whatever the policy.
//
// Positions count records: synced <= written <= added.
type AOF struct {
	o      AOFOptions
	parts  manifest               // owned by whoever opens or rewrites
	strays []part                 // files that are in no manifest; likewise
	stale  atomic.Bool            // the files do not lead to the present state
	keyID  atomic.Pointer[string] // of the key that all files are encrypted with; nil: not known, or they differ

	readOnly bool // the files are only replayed, so a torn end is not repaired

	policy  atomic.Int32
	added   atomic.Uint64
	written atomic.Uint64
	synced  atomic.Uint64
	failing atomic.Bool  // the last write failed; the ticker tries again
	bytes   atomic.Int64 // of the increments
	based   atomic.Int64 // of the base

	mu     sync.Mutex // guards what was gathered; a leaf
	chunks []chunk    // they precede buf
	buf    []byte

	writing sync.Mutex // whoever writes; before mu and syncing
	file    *increment // changed under both writing and syncing
	good    int64      // bytes of file that are whole records
	spare   []byte     // a buffer to gather in
	sealed  []byte     // one to encrypt in

	syncing sync.Mutex // whoever syncs

	quit chan struct{}
	done chan struct{}
}

// chunk is a sequence of whole records that have not been written yet.
type chunk struct {
	records []byte
	long    []byte     // if not nil, records ends with a header, and these are its entries
	next    *increment // if not nil, later records go to this file
}

const (
	aofMagic     = "CACHEDLOG1\n"
	recordHeader = 8
	maxSpare     = 1 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func crcOf(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// SetSync changes the policy.
func (l *AOF) SetSync(s Sync) { l.policy.Store(int32(s)) }

func (l *AOF) sync() Sync { return Sync(l.policy.Load()) }

// Bytes are the sizes of the base and of what was written since.
func (l *AOF) Bytes() (base, increments int64) { return l.based.Load(), l.bytes.Load() }

// Append adds a record: entries, each behind its length. It waits for nothing. The
// stripes of what the entries change are locked, so that their order is that in
// which they took effect.
func (l *AOF) Append(entries []byte) {
	sum := crcOf(entries)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buf = binary.LittleEndian.AppendUint32(l.buf, uint32(len(entries)))
	l.buf = binary.LittleEndian.AppendUint32(l.buf, sum)
	if len(entries) > engine.MaxReusedRecord {
		bufpool.Retain(entries)
		l.chunks, l.buf = append(l.chunks, chunk{records: l.buf, long: entries}), nil
	} else {
		l.buf = append(l.buf, entries...)
	}
	l.added.Add(1)
}

// Commit makes what was appended as lasting as the policy promises: with SyncAlways
// it is on disk, else in the system's hands. Many who come at once are served by one
// of them.
func (l *AOF) Commit() {
	want, have, always := l.added.Load(), &l.written, l.sync() == SyncAlways
	if always {
		have = &l.synced
	}
	if have.Load() >= want || l.failing.Load() {
		return
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if have.Load() < want {
		l.write(always)
	}
}

// committed reports whether Commit has nothing to do.
func (l *AOF) committed() bool {
	want, have := l.added.Load(), &l.written
	if l.sync() == SyncAlways {
		have = &l.synced
	}
	return have.Load() >= want || l.failing.Load()
}

// Flush has all that was appended on disk, whatever the policy. It reports whether it succeeded.
func (l *AOF) Flush() bool {
	want := l.added.Load()
	l.writing.Lock()
	l.write(false)
	l.writing.Unlock()

	l.fsync() // writers continue meanwhile
	return l.synced.Load() >= want
}

// run is what each second asks for.
func (l *AOF) run() {
	defer close(l.done)
	second := time.NewTicker(time.Second)
	defer second.Stop()
	for {
		select {
		case <-l.quit:
			return
		case <-second.C:
			l.writing.Lock()
			l.write(false)
			l.writing.Unlock()
			if l.sync() != SyncNever {
				l.fsync() // writers go on meanwhile
			}
		}
	}
}

// write writes what was gathered. The caller holds writing.
func (l *AOF) write(sync bool) {
	l.mu.Lock()
	chunks, buf := l.chunks, l.buf
	l.chunks, l.buf, l.spare = nil, l.spare[:0], nil
	position := l.added.Load()
	l.mu.Unlock()
	for i, c := range chunks {
		if err := l.put(c); err != nil {
			l.giveBack(chunks[i:], buf, err)
			return
		}
		bufpool.Release(c.long)
		if chunks[i] = (chunk{}); c.next != nil {
			l.switchTo(c.next)
		}
	}
	if err := l.put(chunk{records: buf}); err != nil {
		l.giveBack(nil, buf, err)
		return
	}
	if l.failing.Swap(false) {
		l.o.Fault(nil, false)
	}
	l.written.Store(position)
	if cap(buf) <= maxSpare {
		l.spare = buf
	}
	if sync {
		l.fsync()
	}
}

// put writes whole records, all or none.
func (l *AOF) put(c chunk) error {
	if len(c.records) == 0 {
		return nil
	}
	if l.file.cipher != nil {
		if c = (chunk{records: l.file.seal(l.sealed[:0], c, l.good)}); cap(c.records) <= maxSpare {
			l.sealed = c.records
		}
	}
	end := l.good
	for _, b := range [...][]byte{c.records, c.long} {
		if _, err := l.file.WriteAt(b, end); err != nil {
			return errors.Join(err, l.file.Truncate(l.good))
		}
		end += int64(len(b))
	}
	l.bytes.Add(end - l.good)
	l.good = end
	return nil
}

// giveBack keeps what could not be written for another try. Where acknowledged
// means on disk there is none.
func (l *AOF) giveBack(chunks []chunk, buf []byte, err error) {
	if len(buf) > 0 {
		chunks = append(chunks, chunk{records: buf})
	}
	l.mu.Lock()
	l.chunks = append(chunks, l.chunks...)
	l.mu.Unlock()
	if always := l.sync() == SyncAlways; !l.failing.Swap(true) || always { // told once, not each second
		l.o.Fault(err, always)
	}
}

// fsync syncs what was written.
func (l *AOF) fsync() {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	position := l.written.Load()
	if l.synced.Load() >= position {
		return
	}
	if err := l.file.Sync(); err != nil {
		l.o.Fault(err, true)
		return
	}
	l.synced.Store(position)
}

// switchTo ends the present file and goes on in the next.
func (l *AOF) switchTo(next *increment) {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if l.file == nil { // of a log that was just started
	} else if err := errors.Join(l.file.Sync(), l.file.Close()); err != nil {
		l.o.Fault(err, true)
	}
	l.file, l.good = next, next.head()
}

// Close writes and syncs what is left.
func (l *AOF) Close() error {
	close(l.quit)
	<-l.done
	l.Flush()
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}
