package value

import (
	"encoding/binary"

	"github.com/cachedserver/cached/server/value/tree"
	"github.com/cespare/xxhash/v2"
)

// Item is the entry of one key while a call works on it.
type Item interface {
	// Payload returns the entry's bytes. They stay where they are while chunks
	// come and go, and end at Resize.
	Payload() []byte
	// Resize makes the payload n bytes long, keeping the first bytes, and returns it.
	Resize(n int) []byte
	// Encoding returns the number of the payload's form.
	Encoding() uint8
	// SetEncoding changes it.
	SetEncoding(uint8)
	// Memory returns where the item's chunks live.
	Memory() tree.Memory
	// Charge adds to the bytes that the entry is charged for its chunks. It is a
	// formula of the content, so that all replicas agree.
	Charge(delta int64)
	// FreeChunks takes a chunked payload whose chunks are the item's no more, to be freed
	// by FreeStep when there is time. Its charge was given back.
	FreeChunks(payload []byte)
}

// The forms of a payload. Their numbers are the store's encodings.
const (
	Packed  uint8 = 0
	Chunked uint8 = 1
	IntSet  uint8 = 2 // of a set
	Timed   uint8 = 2 // of a hash: packed with the fields' expiry
)

// Limits say up to where a collection stays packed, as Redis's *-max-listpack-*
// directives do.
type Limits struct {
	Entries int // elements (fields of a hash, members of a sorted set)
	Bytes   int // of one element
	Ints    int // elements of a set of integers
	Node    int // bytes of a packed list as a whole; 0: no such limit
}

// maxPacked is the number of elements up to which any packed form may grow,
// whatever its limits: its count has 16 bits.
const maxPacked = 1<<16 - 1

// ChunkHeader is where the tree headers of a chunked payload begin, behind its charge.
const ChunkHeader = 8

// openTree loads tree number i of a chunked payload.
func openTree(it Item, i int) tree.Tree { return tree.Load(it.Memory(), treeHeader(it.Payload(), i)) }

// loadTree is openTree of tree 0 for the most frequent commands: it copies no tree, and returns the payload.
func loadTree(it Item, t *tree.Tree) (payload []byte) {
	payload = it.Payload()
	t.Load(it.Memory(), treeHeader(payload, 0))
	return payload
}

// treeHeader returns the header of tree number i in a chunked payload.
func treeHeader(payload []byte, i int) []byte {
	at := ChunkHeader + i*tree.HeaderSize
	return payload[at : at+tree.HeaderSize : at+tree.HeaderSize]
}

// saveTree writes back what openTree loaded.
func saveTree(it Item, i int, t *tree.Tree) { t.Store(treeHeader(it.Payload(), i)) }

// becomeChunked turns the item into one of n empty trees. The old payload is gone.
func becomeChunked(it Item, n int) {
	p := it.Resize(ChunkHeader + n*tree.HeaderSize)
	clear(p)
	it.SetEncoding(Chunked)
}

// saveCharged is saveTree of tree 0 and charge in one: most changes of elements end
// with both.
func saveCharged(it Item, t *tree.Tree, delta int) { saveChargedIn(it, it.Payload(), t, delta) }

// saveChargedIn is saveCharged for a caller that has the item's payload.
func saveChargedIn(it Item, payload []byte, t *tree.Tree, delta int) {
	t.Store(treeHeader(payload, 0))
	AddCharge(payload, int64(delta))
	it.Charge(int64(delta))
}

// Recharge counts delta bytes of chunks to the entry; Charged reads the sum.
func Recharge(it Item, delta int) {
	p := it.Payload()
	AddCharge(p, int64(delta))
	it.Charge(int64(delta))
}

// Charged returns the bytes of chunks that a chunked payload is charged for.
func Charged(payload []byte) int64 { return int64(binary.LittleEndian.Uint64(payload)) }

// FreeCut gives away subtrees that tree.Cut has left behind a chunk header, if there are
// any; freed is what they, or they and others, were charged.
func FreeCut(it Item, cut []byte, freed int) {
	if len(cut) > ChunkHeader {
		binary.LittleEndian.PutUint64(cut, uint64(freed))
		it.FreeChunks(cut)
	}
}

// AddCharge adds to what Charged reads.
func AddCharge(payload []byte, delta int64) {
	binary.LittleEndian.PutUint64(payload, uint64(Charged(payload)+delta))
}

// hashKey appends the tree key of an element that is looked up by its bytes: four
// bytes of hash, which give SSCAN, HSCAN and ZSCAN their cursor, then the bytes.
// The hash has no secret: equal hashes cost a tree nothing.
func hashKey(dst, element []byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, hashOf(element)), element...)
}

func hashOf(element []byte) uint32 { return uint32(xxhash.Sum64(element) >> 32) }

// scan walks elements in hash order from a cursor on, whole hashes at a time, and
// returns the next cursor, 0 at the end.
func scan(t *tree.Tree, cursor uint64, count int, visit func(key, value []byte)) uint64 {
	if cursor > 1<<32-1 {
		return 0
	}
	var from [4]byte
	binary.BigEndian.PutUint32(from[:], uint32(cursor))
	last := uint64(0)
	n := 0
	c := t.Seek(from[:])
	for c.Valid() {
		head, element, value := c.Take()
		h := uint64(head)
		if n >= count && h != last {
			return h
		}
		last = h
		n++
		visit(element, value)
	}
	return 0
}

// Copy fills a chunked payload made for it, as long as src, with copies of the
// trees of src.
func Copy(dst []byte, to tree.Memory, src []byte, from tree.Memory) {
	copy(dst, src)
	remap(dst, tree.Copier(to, from))
}

// FreeStep gives back at most about budget chunks of a chunked payload whose key
// is gone, and tells whether all are.
func FreeStep(mem tree.Memory, payload []byte, budget int) (done bool) {
	for at := ChunkHeader; at+tree.HeaderSize <= len(payload); at += tree.HeaderSize {
		t := tree.Load(mem, payload[at:])
		before := t.Len()
		done = t.FreeStep(budget)
		t.Store(payload[at:])
		if !done {
			return false
		}
		budget -= min(before/64, budget-1)
	}
	return true
}

// Remap rewrites a chunked payload for chunks that have moved to mem; see tree.Remapper.
func Remap(payload []byte, mem tree.Memory, place func(h uint32) uint32) {
	remap(payload, &tree.Remapper{To: mem, Place: place})
}

func remap(payload []byte, r *tree.Remapper) {
	for i := range trees(payload) {
		t := tree.Load(nil, treeHeader(payload, i))
		t = r.Remap(&t)
		t.Store(treeHeader(payload, i))
	}
}
