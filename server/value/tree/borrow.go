package tree

import "encoding/binary"

// Two trees in one Memory can share the bytes of keys that differ only in their prefixes. The lender keeps its key in
// a chunk, and the borrower refers to that chunk:
//
//	lent key       8 bytes | tail      all in the chunk
//	borrowed key   4 bytes | tail      the 4 bytes are the head in the entry's slot
//
// The caller must delete a borrowed key no later than the lent one. Only leaves have such keys.
const (
	lentPrefix = 8
	headSize   = 4
)

// Loan is the handle of the chunk of a lent key.
type Loan uint32

func (l Loan) field() slot {
	return slot{bytes: binary.LittleEndian.AppendUint32(nil, uint32(l)), outside: true, borrowed: true}
}

// lend copies a key into a chunk of its own.
func (t *Tree) lend(key []byte) (slot, Loan) {
	f := t.keep(key, 0)
	return f, Loan(binary.LittleEndian.Uint32(f.bytes))
}

// PutLent inserts an absent key with an empty value, so that another tree can borrow it.
func (t *Tree) PutLent(key []byte) Loan {
	var p path
	t.find(&p, key)
	f, loan := t.lend(key)
	t.insertEntry(&p, &entry{key: f, head: headOf(key)})
	return loan
}

// PutBorrowed inserts an absent key that has the tail of a lent key.
func (t *Tree) PutBorrowed(key, value []byte, from Loan) {
	var p path
	t.find(&p, key)
	t.insertEntry(&p, &entry{key: from.field(), value: t.keep(value, maxInlineValue), head: headOf(key)})
}

// AddLent is PutLent for a Builder.
func (b *Builder) AddLent(key []byte) Loan {
	f, loan := b.tree.lend(key)
	b.addEntry(entry{key: f, head: headOf(key)})
	return loan
}

// AddBorrowed is PutBorrowed for a Builder.
func (b *Builder) AddBorrowed(key, value []byte, from Loan) {
	b.addEntry(entry{key: from.field(), value: b.tree.keep(value, maxInlineValue), head: headOf(key)})
}

// tailOf returns a key without its head.
func (t *Tree) tailOf(key slot) []byte {
	if key.borrowed {
		return t.resolve(key)[lentPrefix:]
	}
	return t.resolve(key)[headSize:]
}

// joinBorrowed returns a copy of a borrowed key.
func (t *Tree) joinBorrowed(head uint32, key slot) []byte {
	tail := t.tailOf(key)
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, headSize+len(tail)), head), tail...)
}
