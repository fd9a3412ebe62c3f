package store

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/value"
)

// A stage is a value that arrives from another partition in pieces, and becomes a key when it is complete. Stages are
// entries of a hidden index, like marks: they count as memory, expire, and are part of savepoints and of
// snapshots for replicas, but no eviction policy or command sees them. A stage must be in the stripe of its key.
//
//	piece          0 string patch  |  length of the chunked payload, patch of package value
//	string patch   length (offset, block)*
//	changes        kind encoding expiry (lease | chunked payload) patch
//
// An incomplete collection is not a valid value of its type. Its entry is labelled as a list, whose elements the store never reads.

// stagesDB is the number of the index of stages.
func (ks *Keyspace) stagesDB() int { return 2*ks.o.Databases + 1 }

func (db *DB) stages() *DB { return &DB{db.v, db.v.ks.stagesDB()} }

// IsStage reports whether a record is a stage. Only a snapshot with WithMarks has any.
func (sn *Snapshot) IsStage(r *Record) bool { return r.DB == sn.ks.stagesDB() }

// StagePiece returns about size bytes of a stage's record, as CapturedPiece does.
func (r *Record) StagePiece(cursor, size int) (piece []byte, next int) {
	if !r.InSteps() {
		return stringPiece(r.payload, cursor, size)
	}
	r.View(func() { piece, next = treePiece(r, cursor, size) })
	return piece, next
}

func treePiece(it value.Item, cursor, size int) (piece []byte, next int) {
	head := binary.AppendUvarint(make([]byte, 0, size+size/8), uint64(len(it.Payload())))
	return value.AppendElements(head, it, cursor, size)
}

func stringPiece(s []byte, cursor, size int) (piece []byte, next int) {
	from := min(cursor, len(s))
	end := min(from+size, len(s))
	piece = appendBlock(pack.AppendUvarints(nil, 0, uint64(end)), from, s[from:end])
	if end == len(s) {
		return piece, 0
	}
	return piece, end
}

func appendBlock(patch []byte, offset int, block []byte) []byte {
	return pack.AppendBytes(binary.AppendUvarint(patch, uint64(offset)), block)
}

// Stage adds a piece to a stage, which then expires at expireAt. The first piece creates the stage, and an empty one
// only extends its life. Stage returns false if the stage is gone or the piece is malformed.
func (db *DB) Stage(name, piece []byte, first bool, expireAt int64) bool {
	at, d := db.stages(), pack.Reader{Rest: piece}
	if first {
		if payloadLen := int(d.Uvarint()); payloadLen == 0 {
			at.Put(name, String, Raw, nil, expireAt)
		} else {
			at.put(name, &shape{kind: List, enc: QuickList, valLen: payloadLen, expire: expireAt})
		}
	} else {
		d.Uvarint()
	}
	return at.Expire(name, expireAt) && (len(piece) == 0 || at.patchStage(name, d.Rest))
}

// patchStage applies a patch to a stage. db must be the view of the stages.
func (db *DB) patchStage(name, patch []byte) bool {
	v, found := db.Peek(name)
	if !found {
		return false
	}
	if v.Kind() != String {
		it, _, _ := db.Item(name)
		return value.ApplyPatch(it, patch)
	}
	d := pack.Reader{Rest: patch}
	length := int(d.Uvarint())
	var spans []Span
	var blocks [][]byte
	for d.More() {
		offset, block := int(d.Uvarint()), d.Bytes()
		if offset < 0 || offset > length-len(block) {
			return false
		}
		spans, blocks = append(spans, Span{offset, offset + len(block)}), append(blocks, block)
	}
	if d.Bad || len(spans) == 0 && length == v.Len() {
		return !d.Bad
	}
	s := db.Edit(name, length, spans...)
	for i, block := range blocks {
		copy(s[spans[i].From:], block)
	}
	return true
}

// DropStage deletes a stage, and reports whether it existed.
func (db *DB) DropStage(name []byte) bool { return db.stages().Delete(name) }

// Promote applies the result of CapturedChanges to a stage, and makes the stage the value of a key, whatever the key
// held before. It returns false, and leaves the key as it is, if the stage is gone, expires before the time
// until, or does not match the changes.
func (db *DB) Promote(name, key, changes []byte, until int64) bool {
	at, d := db.stages(), pack.Reader{Rest: changes}
	if v, found := at.Peek(name); !found || v.ExpireAt() < until {
		return false
	}
	sh := shape{kind: Kind(d.Uvarint()), enc: Encoding(d.Uvarint()), expire: int64(d.Uvarint())}
	head := d.Bytes()
	if d.Bad || db.v.stripeNumber(name) != db.v.stripeNumber(key) || !at.patchStage(name, d.Rest) {
		return false
	}
	switch {
	case sh.kind != String:
		return db.promoteCollection(name, key, &sh, head)
	case sh.enc == Leased:
		l, born, ok := value.ReadLease(head)
		if !ok {
			return false
		}
		l.Born, _ = binary.Uvarint(born) // 0 without RenumberChanges, so that all earlier invalidations apply
		l.Unclaim()
		staged, _ := at.Peek(name)
		db.PutLeased(key, &l, staged.Bytes())
		return at.remove(name)
	}
	return at.transfer(name, db, key) && db.Expire(key, sh.expire)
}

// RenumberChanges returns the result of CapturedChanges with the Born that Promote gives a read-through value.
// The number follows the lease.
func RenumberChanges(changes []byte, born func(tags []byte) uint64) []byte {
	d := pack.Reader{Rest: changes}
	kind, enc, _ := Kind(d.Uvarint()), Encoding(d.Uvarint()), d.Uvarint()
	if kind != String || enc != Leased {
		return changes
	}
	start := slices.Clone(changes[:len(changes)-len(d.Rest)])
	head := slices.Clone(d.Bytes())
	l, _, _ := value.ReadLease(head)
	return append(pack.AppendBytes(start, binary.AppendUvarint(head, born(l.Tags))), d.Rest...)
}

func (db *DB) promoteCollection(name, key []byte, sh *shape, original []byte) bool {
	at := db.stages()
	staged, _, _ := at.Item(name)
	if !value.FinishPatch(staged, original) {
		return false
	}
	db.noteQueue(key, sh.kind)
	sh.valLen = len(original)
	s, made := db.put(key, sh)
	db.v.item(s, made).inherit(s, staged.handle)
	return at.remove(name)
}
