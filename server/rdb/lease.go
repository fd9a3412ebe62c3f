package rdb

import (
	"encoding/binary"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// Keys of the read-through family are written so that any reader of the format
// takes what it may see and passes over the rest, which stands in notes:
//
//	AUX cached-ledger  state of leases and tags, before the keys
//	AUX cached-lease   value.Lease of the string that comes next
//	AUX cached-hidden  a key that is absent to all others: db, length of the key, both
//	                   uvarint, key, value.Lease, value
//
// So are marks of keys that other clusters have a copy of:
//
//	AUX cached-mark    db, time of expiry, length of the key, all uvarint, key, store.Mark
const (
	auxLedger = "cached-ledger"
	auxLease  = "cached-lease"
	auxHidden = "cached-hidden"
	auxMark   = "cached-mark"
)

// hiddenMost is the longest value that is kept of a hidden key.
const hiddenMost = 16 << 20

// Ledger writes the state of leases and tags.
func (w *Writer) Ledger(state []byte) { w.Aux(auxLedger, string(state)) }

// leased writes a key of the family.
func (w *Writer) leased(r *store.Record, dead bool) {
	b := r.Payload()
	n := value.LeaseLen(b)
	switch {
	case dead:
	case value.LeaseFilled(b):
		w.Aux(auxLease, string(b[:n]))
		w.key(r.DB, typeString, r.Key, value.LeaseFresh(b))
		w.string(b[n:])
	case len(b) <= hiddenMost:
		text := binary.AppendUvarint(nil, uint64(r.DB))
		text = binary.AppendUvarint(text, uint64(len(r.Key)))
		w.Aux(auxHidden, string(append(append(text, r.Key...), b...)))
	}
}

// Mark writes a record that is the mark of a key in a database.
func (w *Writer) Mark(db int, r *store.Record) {
	text := binary.AppendUvarint(nil, uint64(db))
	text = binary.AppendUvarint(text, uint64(r.ExpireAt))
	text = binary.AppendUvarint(text, uint64(len(r.Key)))
	w.Aux(auxMark, string(append(append(text, r.Key...), r.Payload()...)))
}

// Aside is told what notes say; what is nil is passed over.
type Aside struct {
	Ledger func(state []byte) error
	Hidden func(db int, key, payload []byte) error
	Mark   func(db int, key []byte, m store.Mark, expireAt int64) error
	Stage  func(name, piece []byte, first bool, expireAt int64) error

	KeyAges func(store.KeyAges)
}

// aside takes a note of the family. false: it is another's.
func (r *Reader) aside(name string, text []byte) bool {
	switch name {
	case auxLedger:
		if f := r.Aside.Ledger; f != nil {
			r.in.give(f(text))
		}
	case auxLease:
		if _, rest, ok := value.ReadLease(text); ok && len(rest) == 0 {
			r.entry.Lease = text
		}
	case auxHidden:
		r.hidden(text)
	case auxMark:
		r.mark(text)
	case auxStage:
		r.stage(text)
	case auxActive:
		r.activeTimes(text)
	case auxAges:
		r.keyAges(text)
	default:
		return false
	}
	return true
}

func (r *Reader) hidden(text []byte) {
	db, n := binary.Uvarint(text)
	if n <= 0 {
		r.in.fail(ErrFormat)
		return
	}
	size, k := binary.Uvarint(text[n:])
	if text = text[n+max(k, 0):]; k <= 0 || size > uint64(len(text)) || db > 1<<31 {
		r.in.fail(ErrFormat)
		return
	}
	if f := r.Aside.Hidden; f != nil {
		r.in.give(f(int(db), text[:size], text[size:]))
	}
}

func (r *Reader) mark(text []byte) {
	d := pack.Reader{Rest: text}
	db, expireAt := d.Uvarint(), int64(d.Uvarint())
	key := d.Bytes()
	m, ok := store.ReadMark(d.Rest)
	if d.Bad || !ok || db > 1<<31 {
		r.in.fail(ErrFormat)
		return
	}
	if f := r.Aside.Mark; f != nil {
		r.in.give(f(int(db), key, m, expireAt))
	}
}

// give fails with what a receiver has to say.
func (in *input) give(err error) {
	if err != nil {
		in.fail(err)
	}
}
