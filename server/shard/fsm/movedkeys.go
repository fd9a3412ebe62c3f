package fsm

import (
	"encoding/binary"
	"fmt"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// Keys move below the engine, so a move publishes no event. They are read and stored at time 0, so none expires on
// the way. A moved key is encoded as:
//
//	form u8 | database | (length, key) | expiry time | (length, value)
const (
	movedString = 's'
	movedLeased = 'l' // a value.Lease and its string
	movedDump   = 'd' // the payload of DUMP
	movedMark   = 'm'
)

// AppendMovedKey encodes an entry whose stripe is locked. It skips one that is gone or whose tags were invalidated.
func AppendMovedKey(b []byte, db *store.DB, name store.EntryName) []byte {
	encode := func(form byte, expireAt int64, val []byte) []byte {
		b = pack.AppendBytes(binary.AppendUvarint(append(b, form), uint64(name.DB)), name.Key)
		return pack.AppendBytes(binary.AppendUvarint(b, uint64(expireAt)), val)
	}
	db.Select(name.DB)
	db.Begin(0, true)
	if name.Mark {
		if m, expireAt, found := db.MarkWithExpiry(name.Key); found {
			return encode(movedMark, expireAt, m.Append(nil))
		}
		return b
	}
	if payload, found := db.FindLeased(name.Key, false); found && db.Current(name.Key, payload) {
		return encode(movedLeased, 0, payload)
	}
	switch v, found := db.Peek(name.Key); {
	case !found:
		return b
	case v.Kind() == store.String:
		return encode(movedString, v.ExpireAt(), v.Bytes())
	default:
		return encode(movedDump, v.ExpireAt(), rdb.AppendNodePayload(nil, v.Kind(), db.ItemOf(v)))
	}
}

// storeMovedKey stores the next key of d while the partition is locked. imported is set for a key of another partition.
func (m *Machine) storeMovedKey(d *pack.Reader, imported bool) {
	form, n, key, expireAt, val := d.Byte(), int(d.Uvarint()), d.Bytes(), int64(d.Uvarint()), d.Bytes()
	if d.Bad {
		return
	}
	db := m.db
	db.Select(n)
	db.Begin(0, false)
	ok := true
	switch form {
	case movedString:
		db.SetString(key, val, expireAt)
	case movedLeased:
		var l value.Lease
		if l, val, ok = value.ReadLease(val); imported { // its numbers belong to another ledger
			l.Born = db.LedgerOf(key).Number()
			l.Unclaim()
		}
		if ok && (l.Form == value.Filled || l.End() != 0) {
			db.PutLeased(key, &l, val)
		}
	case movedMark:
		var mark store.Mark
		if mark, ok = store.ReadMark(val); imported {
			mark = m.marks.Adopt(n, key, mark)
		}
		db.SetMark(key, mark, expireAt)
	default:
		s := m.node.Settings().ForStoredData()
		l := rdb.Loader{DB: db, Key: key, ExpireAt: expireAt, Packing: s.Packing()}
		p, err := rdb.Open(val)
		ok = err == nil && p.Load(rdb.Limits{String: int(s.MaxString), Carried: true}, l) == nil
	}
	if !ok {
		panic(fmt.Errorf("internal error: partition %d cannot store a moved key: %w", m.p, wire.ErrMalformed))
	}
}

// importKeys applies the rest of an import entry.
func (m *Machine) importKeys(rules *layout.Rules, d *pack.Reader) {
	m.db.SetRules(rules)
	number := d.Uvarint()
	m.db.EachLedger(func(l *store.Ledger) { l.Raise(number) })
	for d.More() && !d.Bad {
		m.db.LockAll()
		m.storeMovedKey(d, true)
		m.db.Unlock()
	}
}

// adoptRules deletes the keys that belong to another partition. The only partition moves them between its own stripes
// instead, so that a split need not move them.
func (m *Machine) adoptRules(rules *layout.Rules) {
	db := m.db
	defer db.SetRules(rules)
	if db.Layout().Rules().Equal(rules) || db.Layout().MaxCount() == 1 {
		return
	}
	var moved []byte
	for batch := range db.Misplaced(rules) {
		for _, name := range batch {
			if db.LockAll(); db.Layout().Single() {
				moved = AppendMovedKey(moved[:0], db, name)
			}
			if db.DropEntry(name); len(moved) > 0 {
				db.WithRules(rules, func() { m.storeMovedKey(&pack.Reader{Rest: moved}, false) })
			}
			db.Unlock()
		}
	}
}

// AppendMove appends the start of an import or settle entry.
func AppendMove(b []byte, attempt uint64, rules *layout.Rules) []byte {
	return pack.AppendBytes(binary.AppendUvarint(b, attempt), rules.String())
}

func (m *Machine) readMove(d *pack.Reader) (attempt uint64, rules *layout.Rules) {
	attempt = d.Uvarint()
	rules, err := layout.ParseRules(d.Text())
	if err != nil {
		d.Fail()
	}
	if own := m.node.Cluster.Colocation().Rules; own.Equal(rules) {
		return attempt, own // the store compares pointers first
	}
	return attempt, rules
}

// applyMove applies an import or settle entry, unless its attempt has been settled.
func (m *Machine) applyMove(e *wire.Entry, d *pack.Reader) {
	attempt, rules := m.readMove(d)
	if d.Bad || attempt <= m.settled.Load() {
		return
	}
	if m.begin(e); e.Kind == wire.KindImport {
		m.importKeys(rules, d)
		return
	}
	m.adoptRules(rules)
	for d.More() && !d.Bad {
		if db, switched := int(d.Uvarint()), d.Uvarint(); switched > m.settled.Load() {
			m.flush(*e, db)
		}
	}
	m.settled.Store(attempt)
}

// flush runs FLUSHDB as a part of entry e, so that client-side caches, watches and mirrors follow.
func (m *Machine) flush(e wire.Entry, db int) {
	flush := wire.Batch{Flags: wire.FlagWrites, DB: db}
	flush.Add([][]byte{[]byte("FLUSHDB"), []byte("ASYNC")})
	e.Body = flush.Append(nil)
	flush.Recycle()
	m.eachBatch(&e, func(_ int, b *wire.Batch) { m.runBatch(&e, b, 0, nil) })
}
