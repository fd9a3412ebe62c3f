package engine

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"sync"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// A Journal keeps records of what changes the keyspace. Append is called while the
// stripes of what changed are locked, so that the order of records is the order of
// changes; it must wait for nothing. A record is one or more entries that count
// together, each (protocol.AppendEntry) behind its length as uvarint.
type Journal interface {
	// Append must copy entries, unless they are longer than MaxReusedRecord. It may keep those with
	// bufpool.Retain. It must not modify them.
	Append(entries []byte)
}

// journals are those that keep changes now: replaced as a whole, never changed.
type journals struct {
	list     []Journal
	observer Observer  // nil if there is none
	scratch  sync.Pool // *[]byte, for records that are too small for bufpool
}

// Exclusive runs f while nothing can change.
func (e *Engine) Exclusive(f func()) {
	db := e.ks.View()
	db.LockAll()
	defer db.Unlock()
	f()
}

// AddJournal has all changes from now on kept in j, too; again is no harm. To be called
// while nothing can change: within Exclusive, or at the mark of a snapshot, behind which the
// journal then goes on.
func (e *Engine) AddJournal(j Journal) {
	list := e.journalList()
	if !slices.Contains(list, j) {
		e.setJournals(append(slices.Clip(list), j), e.observer())
	}
}

// RemoveJournal ends what AddJournal began. To be called while nothing can change.
func (e *Engine) RemoveJournal(j Journal) {
	list := slices.DeleteFunc(slices.Clone(e.journalList()), func(other Journal) bool { return other == j })
	e.setJournals(list, e.observer())
}

func (e *Engine) setJournals(list []Journal, o Observer) {
	if len(list) == 0 && o == nil {
		e.journals.Store(nil)
		return
	}
	e.journals.Store(&journals{list: list, observer: o})
}

func (e *Engine) journalList() []Journal {
	if j := e.journals.Load(); j != nil {
		return j.list
	}
	return nil
}

// Journaled tells whether any journal keeps changes.
func (e *Engine) Journaled() bool { return len(e.journalList()) > 0 }

// Record puts an entry into all journals that changed no key: functions are kept so.
func (e *Engine) Record(entry *protocol.Entry) {
	if j := e.journals.Load(); j != nil {
		j.append(appendSized(nil, entry))
	}
}

func (j *journals) append(record []byte) {
	for _, to := range j.list {
		to.Append(record)
	}
}

// record keeps a call that changed something: itself, with its time and seed, or
// what its handler said to keep instead. j may be nil if there is a batch.
func (j *journals) record(c *Call, seed uint64, batch *[]byte) {
	args := c.KeptArgs()
	if c.Instead != nil {
		args = c.Instead
	}
	e := protocol.Entry{
		Version: c.EntryVersion(), Now: c.Now, Seed: seed, DB: uint32(c.DB.Index()),
		Commands: append([][][]byte{args}, c.Behind...),
	}
	j.observeCall(c, e)
	j.put(&e, batch)
}

// removed keeps that a key expired or was evicted.
func (j *journals) removed(partition, db int, key []byte) {
	e := protocol.Entry{Version: protocol.EntryVersion, DB: uint32(db), Commands: [][][]byte{{[]byte("DEL"), key}}}
	j.observe(partition, &e)
	j.put(&e, nil)
}

// expiring keeps which fields of a hash are about to expire: a call that is kept later
// may be from a moment, by its clock, when they were still there.
func (e *Engine) expiring(db int, key []byte, fields iter.Seq[[]byte]) {
	if e.wantsFields() {
		e.tellExpired(db, key, fields)
	}
	j := e.journals.Load()
	if j == nil {
		return
	}
	args := [][]byte{[]byte("HDEL"), key}
	for name := range fields {
		args = append(args, bytes.Clone(name)) // each ends with the next
	}
	if len(args) > 2 {
		entry := protocol.Entry{Version: protocol.EntryVersion, DB: uint32(db), Commands: [][][]byte{args}}
		j.observe(e.partitionOf(db, key), &entry)
		j.put(&entry, nil)
	}
}

func (j *journals) put(e *protocol.Entry, batch *[]byte) {
	if batch != nil {
		*batch = appendSized(pack.Grow(*batch, sizeOf(e)), e)
		return
	}
	if len(j.list) > 0 {
		j.encode(e, j.append)
	}
}

// encode passes an entry to use, as a record in a scratch buffer.
func (j *journals) encode(e *protocol.Entry, use func(record []byte)) {
	size := sizeOf(e)
	if size >= bufpool.Smallest {
		b := bufpool.Get(size)
		use(appendSized(b, e))
		bufpool.Release(b)
		return
	}
	b, _ := j.scratch.Get().(*[]byte)
	if b == nil {
		b = new([]byte)
	}
	*b = appendSized(pack.Grow((*b)[:0], size), e)
	use(*b)
	j.scratch.Put(b)
}

// MaxReusedRecord is the size of the largest record that Journal.Append must copy.
const MaxReusedRecord = maxScratch

const maxScratch = 64 << 10

// sizeOf is how long an entry is at most, behind its length.
func sizeOf(e *protocol.Entry) int {
	n := 64
	for _, args := range e.Commands {
		n += binary.MaxVarintLen64
		for _, a := range args {
			n += binary.MaxVarintLen64 + len(a)
		}
	}
	return n
}

// appendSized appends an entry behind its length.
func appendSized(b []byte, e *protocol.Entry) []byte {
	at := len(b)
	b = protocol.AppendEntry(b, e)
	var size [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(size[:], uint64(len(b)-at))
	b = append(b, size[:n]...)
	copy(b[at+n:], b[at:len(b)-n])
	copy(b[at:], size[:n])
	return b
}

// keep makes what a batch did one record.
func (e *Engine) keep(batch *[]byte) {
	if j := e.journals.Load(); j != nil && len(*batch) > 0 {
		j.append(*batch)
	}
}
