package store

import "github.com/cachedserver/cached/server/store/heap"

// index finds the entries of one database in one stripe: a sorted array of
// (hash fragment, handle) cut into segments by extendible hashing.
//
//	dir[top depth bits of the fragment] -> number of a segment
//	segs[number] = handle of its block, count, depth, width of a record
//	block: the heap's header, then records of fragment and handle, ascending (see segment)
//
// Fragments are uniform, so the place of one in its segment is known within
// a few records (the deviation is below sqrt(n)/2): a lookup reads one or two
// cache lines of the segment; dir and segs, 12 bytes for some 160 keys, stay
// in the caches. A sorted segment has no gaps and grows by segGrow records
// until it has splitAt; then it is split at its next bit. So a key costs 5.6
// bytes at any count of keys, nothing is ever rehashed, and the order of the
// arrays is the order of SCAN. The price is moving half a segment on average
// at each insertion: 15 ns.
//
// Invariants: records ascend; a segment of depth d is at 2^(depth-d) places of
// dir in a row; all its fragments share their top d bits.
type index struct {
	heap  *heap.Heap
	dir   []uint32
	segs  []segment
	depth uint
	id    uint16 // what entries call it; 0 costs them nothing
	db    int    // which database it is now, -1: flushed
	home  int    // the database whose rule applies to its entries: db, or what db was before a flush
	marks bool   // its entries are marks of keys
	gone  uint64 // up to which fragment a flushed one is emptied

	keys    int
	expires int
	ttls    int64 // sum of the times of expiry, modulo 2^64
	dataset int64 // sum of the charges of its entries
	saved   int64 // the part of dataset that compression saves
	garbage int64 // bytes of a flushed index that count as free

	classBytes // parts of dataset
	indexStamps
}

const (
	// splitAt is below 256 so that most segments split before the stripe's handles outgrow their records.
	splitAt = 224
	// segGrow balances unused records against the hole that a segment leaves whenever it moves.
	segGrow  = 32
	segMost  = 2000 // at maxDepth: a block still holds them
	maxDepth = 26
)

func newIndex(h *heap.Heap, id uint16, db int) *index {
	sg := segment{width: minRecordWidth}
	sg.handle = h.Alloc(sg.payload(4))
	return &index{heap: h, id: id, db: db, home: db, dir: make([]uint32, 1), segs: []segment{sg},
		indexStamps: indexStamps{oldest: noOldest, seen: noOldest}}
}

// bytes is what the directory takes; segments are counted by the heap.
func (ix *index) bytes() int64 { return int64(cap(ix.dir))*4 + int64(cap(ix.segs))*8 + 128 }

// segRoom is the capacity that a segment of n records is cut to: few different
// lengths, so that the heap's holes fit.
func segRoom(n int) int { return (n + segGrow + 3) / segGrow * segGrow }

// at returns the segment for a fragment.
func (ix *index) at(frag uint32) *segment { return &ix.segs[ix.dir[ix.place(frag)]] }

func (ix *index) place(frag uint32) uint32 { return uint32(uint64(frag) >> (32 - ix.depth)) }

// block returns a segment's block up to its last record, without reading the heap's header.
func (ix *index) block(sg *segment) []byte { return ix.heap.Prefix(sg.handle, sg.end(int(sg.count))) }

// hasRoom reports whether a segment's block can hold n more records.
func (ix *index) hasRoom(sg *segment, n int) bool {
	return sg.payload(int(sg.count)+n) <= len(ix.heap.Bytes(sg.handle))
}

// reserve resizes a segment's block for the given number of records.
func (ix *index) reserve(sg *segment, capacity int) {
	ix.heap.Resize(sg.handle, sg.payload(capacity), sg.payload(int(sg.count)))
}

// insert enters a handle that is not there.
func (ix *index) insert(frag, handle uint32) {
	sg := ix.at(frag)
	for sg.count >= splitAt && sg.depth < maxDepth {
		ix.split(frag)
		sg = ix.at(frag)
	}
	n := int(sg.count)
	if n >= segMost {
		panic("internal error: too many keys have the same hash")
	}
	if width := recordWidth(handle, sg.depth); width > sg.width {
		ix.widen(sg, width)
	}
	if !ix.hasRoom(sg, 1) {
		ix.reserve(sg, min(n+max(n/2, 4), segRoom(n)))
	}
	block, word := ix.heap.Prefix(sg.handle, sg.end(n+1)), sg.encode(frag, handle)
	i := sg.bound(block, word)
	copy(block[sg.end(i):], block[sg.end(i-1):])
	sg.put(block, i, word)
	sg.count++
}

// widen converts a segment to longer records.
func (ix *index) widen(sg *segment, width uint8) {
	old, n := *sg, int(sg.count)
	sg.width = width
	ix.heap.Resize(sg.handle, sg.payload(n+1), old.payload(n))
	block := ix.block(sg)
	for i := n; i > 0; i-- {
		sg.put(block, i, old.recode(block, i, sg))
	}
}

// copyRecords fills a segment with the records of another, after skipping some. The two may
// share a block if the new records are not longer.
func (ix *index) copyRecords(to, from *segment, skip int) {
	dst, src := ix.block(to), ix.block(from)
	for i := 1; i <= int(to.count); i++ {
		to.put(dst, i, from.recode(src, skip+i, to))
	}
}

// split parts a segment in two at its next bit.
func (ix *index) split(frag uint32) {
	d := uint(ix.at(frag).depth)
	if d == ix.depth {
		ix.double()
	}
	half := frag>>(31-d) | 1 // the top d+1 bits of the upper half
	lower := ix.at(frag)
	old := *lower
	lower.count = uint16(old.bound(ix.block(&old), 1<<63) - 1)
	lower.depth++
	if old.width > minRecordWidth {
		lower.width = recordWidth(old.maxHandle(ix.block(&old)), lower.depth)
	}
	upper := segment{count: old.count - lower.count, depth: lower.depth, width: lower.width}
	upper.handle = ix.heap.Alloc(upper.payload(segRoom(int(upper.count))))
	ix.copyRecords(&upper, &old, int(lower.count))
	ix.copyRecords(lower, &old, 0)
	ix.reserve(lower, segRoom(int(lower.count)))
	number := uint32(len(ix.segs))
	ix.segs = append(ix.segs, upper)
	span := uint32(1) << (ix.depth - d - 1)
	for i := half * span; i < (half+1)*span; i++ {
		ix.dir[i] = number
	}
}

// double gives the directory another bit. It is copied whole: 5 us for a
// stripe of a million keys.
func (ix *index) double() {
	dir := make([]uint32, 2*len(ix.dir))
	for i, id := range ix.dir {
		dir[2*i], dir[2*i+1] = id, id
	}
	ix.dir = dir
	ix.depth++
}

// remove takes a handle out.
func (ix *index) remove(frag, handle uint32) {
	sg := ix.at(frag)
	block, word := ix.block(sg), sg.encode(frag, handle)
	i := sg.bound(block, word)
	if !sg.matches(block, i, word) || sg.handleAt(block, i) != handle {
		panic("internal error: an entry is not in its index")
	}
	copy(block[sg.end(i-1):], block[sg.end(i):])
	sg.count--
	if ix.hasRoom(sg, segGrow+segGrow/2) {
		ix.reserve(sg, segRoom(int(sg.count)))
	}
}

// seek returns the segment of a fragment, its block, and the position of the first record at or after that fragment.
func (ix *index) seek(from uint64) (sg *segment, block []byte, i int) {
	sg = ix.at(uint32(from))
	block = ix.block(sg)
	return sg, block, sg.bound(block, sg.firstWord(uint32(from)))
}

// next calls visit for the handles from fragment from on in ascending order,
// those of one segment at most, until it returns false. It returns the
// fragment after the last that was looked at; 1<<32 at the end.
func (ix *index) next(from uint64, visit func(frag, handle uint32) bool) uint64 {
	sg, block, i := ix.seek(from)
	first, end := sg.span(from)
	for ; i <= int(sg.count); i++ {
		if frag := uint32(first) | sg.suffix(sg.word(block, i)); !visit(frag, sg.handleAt(block, i)) {
			return uint64(frag)
		}
	}
	return end
}

// any returns a handle, each with the same chance while the index is dense.
func (ix *index) any(seed uint64) (handle uint32, ok bool) {
	if ix.keys == 0 {
		return 0, false
	}
	widest := uint64(splitAt)
	if len(ix.segs) == 1 {
		widest = uint64(ix.keys)
	}
	for range 1024 {
		seed = mix(seed+0x9E3779B97F4A7C15, 0xBF58476D1CE4E5B9)
		sg := &ix.segs[(seed>>32)*uint64(len(ix.segs))>>32]
		if i := 1 + int(uint64(uint32(seed))*widest>>32); i <= int(sg.count) {
			return sg.handleAt(ix.block(sg), i), true
		}
	}
	return ix.after(seed >> 32)
}

// after returns the first handle at or after a fragment, wrapping around: for
// an index so thin that any does not hit.
func (ix *index) after(from uint64) (handle uint32, ok bool) {
	for range 2 {
		for from < 1<<32 && !ok {
			from = ix.next(from, func(_, id uint32) bool { handle, ok = id, true; return false })
		}
		from = 0
	}
	return handle, ok
}
