package value

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/value/tree"
)

// A patch is a list of edits to the trees of a chunked value. It works for every type, because it does not
// interpret the elements:
//
//	edit   tree<<2|editPut key value  |  tree<<2|editInsert position value  |  tree<<2|editDelete position
//
// Numbers are varints, and keys and values follow their lengths. Raft logs and snapshots contain patches, so a
// release that changes how a type encodes its elements must convert those of older patches.
const (
	editPut    = iota // into a tree with keys
	editInsert        // into a sequence
	editDelete
	editBits = 2
)

// perEdit is charged for each inserted element in addition to its bytes.
const perEdit = 8

// trees returns the number of tree headers in a chunked payload.
func trees(payload []byte) int { return (len(payload) - ChunkHeader) / tree.HeaderSize }

// isEmptyTree reports whether a header has no chunks. A stream stores counters in such headers.
func isEmptyTree(header []byte) bool { return binary.LittleEndian.Uint32(header) == 0 }

// elementsOf loads tree number i. Unlike openTree, it ignores the counters in an empty header.
func elementsOf(it Item, i int) tree.Tree {
	if isEmptyTree(treeHeader(it.Payload(), i)) {
		return tree.New(it.Memory())
	}
	return openTree(it, i)
}

func appendEdit(patch []byte, i int, t *tree.Tree, e tree.Edit) []byte {
	op := uint64(i) << editBits
	switch {
	case e.Delete:
		return pack.AppendUvarints(patch, op+editDelete, uint64(e.At))
	case t.IsSequence():
		patch = pack.AppendUvarints(patch, op+editInsert, uint64(e.At))
	default:
		patch = pack.AppendBytes(binary.AppendUvarint(patch, op+editPut), e.Key)
	}
	return pack.AppendBytes(patch, e.Value)
}

// AppendElements appends the edits that insert a chunked value's elements, counted over all its trees, from
// number from on. It stops when the patch has size bytes, and returns the next number, or 0 at the end.
func AppendElements(patch []byte, it Item, from, size int) (_ []byte, next int) {
	var digits [20]byte
	first := 0 // the number of the tree's first element
	for i := range trees(it.Payload()) {
		t := elementsOf(it, i)
		t.Digits(&digits)
		at := max(from-first, 0)
		c := t.SeekAt(at)
		for ; c.Valid(); c.Next() {
			if len(patch) >= size && first+at > from {
				return patch, first + at
			}
			patch = appendEdit(patch, i, &t, tree.Edit{At: at, Key: c.Key(), Value: c.Value()})
			at++
		}
		first += t.Len()
	}
	return patch, 0
}

// AppendChanges appends the edits that turn old, an earlier version of a chunked value, into it. See
// tree.Diff for changed. It returns false if the patch exceeds limit bytes, or if the values are unrelated.
func AppendChanges(patch []byte, old, it Item, changed func(h uint32) bool, limit int) (_ []byte, ok bool) {
	ok = len(old.Payload()) == len(it.Payload())
	for i := 0; ok && i < trees(it.Payload()); i++ {
		was, is := elementsOf(old, i), elementsOf(it, i)
		ok = is.Diff(&was, changed, func(e tree.Edit) bool {
			patch = appendEdit(patch, i, &is, e)
			return len(patch) <= limit
		})
	}
	return patch, ok
}

// ApplyPatch edits the trees of a chunked value. It returns false if the patch is malformed or does not fit them.
func ApplyPatch(it Item, patch []byte) bool {
	for d := (pack.Reader{Rest: patch}); d.More(); {
		op := d.Uvarint()
		if op>>editBits >= uint64(trees(it.Payload())) {
			return false
		}
		i := int(op >> editBits)
		t := elementsOf(it, i)
		added, ok := applyEdit(it, i, &t, op&(1<<editBits-1), &d)
		if !ok {
			return false
		}
		saveTree(it, i, &t)
		Recharge(it, added)
	}
	return true
}

// applyEdit reads the operands of an edit and applies it to t, the item's tree number i. It returns the bytes to charge.
func applyEdit(it Item, i int, t *tree.Tree, op uint64, d *pack.Reader) (added int, ok bool) {
	switch op {
	case editPut:
		if key, val := d.Bytes(), d.Bytes(); !d.Bad && !t.IsSequence() {
			if len(val) > 0 || !isOrderKey(it, i, key) || !shareMember(it, t, key) {
				t.Put(key, val)
			}
			return keyedCharge(it, i, key, val), true
		}
	case editInsert:
		if t.Len() == 0 {
			*t = tree.NewSequence(it.Memory())
		}
		if at, val := d.Uvarint(), d.Bytes(); !d.Bad && t.IsSequence() && at <= uint64(t.Len()) {
			t.InsertAt(int(at), val)
			return len(val) + perEdit, true
		}
	case editDelete:
		if at := d.Uvarint(); !d.Bad && at < uint64(t.Len()) {
			if !t.IsSequence() {
				key, val := t.At(int(at))
				added = -keyedCharge(it, i, key, val)
			}
			t.DeleteRange(int(at), 1)
			return added, true
		}
	}
	return 0, false
}

// isOrderKey reports whether a key of the item's tree number i is the orderKey of a sorted set's member. A patch does
// not name its type, but the only other type with two trees is the hash, whose expiry times read as NaN.
func isOrderKey(it Item, i int, key []byte) bool {
	return i == 1 && trees(it.Payload()) == 2 && len(key) >= 8 && !math.IsNaN(scoreOf(key))
}

// keyedCharge returns the charge for an element of the item's tree number i. The two elements of a sorted set's member
// add up to its memberCharge.
func keyedCharge(it Item, i int, key, val []byte) int {
	if isOrderKey(it, i, key) {
		const hashAndScore = 4 + 8
		m := key[8:]
		return memberCharge(m) - (len(m) + hashAndScore + perEdit)
	}
	return len(key) + len(val) + perEdit
}

// shareMember inserts an orderKey into a sorted set's tree of scores, and makes the tree of members give up its own
// copy of the member. It returns false, and changes nothing, unless the member is shared.
//
// The edits of the tree of members come first, so no borrowed key outlives its lender.
func shareMember(it Item, order *tree.Tree, key []byte) bool {
	if !isShared(key[8:]) {
		return false
	}
	var place tree.Place
	members, byHash, want := elementsOf(it, 0), hashKey(nil, key[8:]), scoreValue(scoreOf(key))
	if _, repeated := order.Get(key); repeated || members.IsSequence() {
		return false
	}
	if score, _ := members.Find(&place, byHash); string(score) != string(want[:]) {
		return false
	}
	members.DeleteAt(&place)
	putShared(&members, order, byHash, key)
	saveTree(it, 0, &members)
	return true
}

// Original returns the payload that FinishPatch needs for a chunked value.
//
// Releases up to 0.8.0 adopt its charge, and subtract twice a member's length when they remove the member. A sorted set
// with shared members therefore states an upper limit of their charge, which would otherwise become negative.
// A sample finds those members, because walking a large set would block its partition.
func Original(it Item) []byte {
	const sample = 256
	payload := it.Payload()
	if !isChunkedZSet(it) {
		return payload
	}
	members := openTree(it, 0)
	c := members.SeekAt(0)
	for i := 0; i < sample && c.Valid(); i++ {
		if _, m, _ := c.Take(); isShared(m) {
			payload = slices.Clone(payload)
			AddCharge(payload, Charged(payload)-int64(members.Len())*zsetElement)
			break
		}
	}
	return payload
}

// FinishPatch completes a value whose trees were built by patches. It takes the charge and the empty headers
// from the payload of the original. It returns false if the number of elements differs from the original's.
func FinishPatch(it Item, original []byte) bool {
	if len(original) != len(it.Payload()) {
		return false
	}
	for i := range trees(original) {
		header, built := treeHeader(original, i), elementsOf(it, i)
		switch want := tree.Load(nil, header); {
		case isEmptyTree(header) && built.Len() == 0:
			copy(treeHeader(it.Payload(), i), header)
		case want.Len() != built.Len():
			return false
		}
	}
	if !isChunkedZSet(it) { // the edits have charged a sorted set exactly; see Original
		Recharge(it, int(Charged(original)-Charged(it.Payload())))
	}
	return true
}

func isChunkedZSet(it Item) bool {
	if trees(it.Payload()) != 2 {
		return false
	}
	order := elementsOf(it, 1)
	first := order.SeekAt(0)
	return first.Valid() && isOrderKey(it, 1, first.Key())
}
