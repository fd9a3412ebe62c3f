package value

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"strconv"

	"github.com/cachedserver/cached/server/value/tree"
)

// A Stream is always Chunked: a tree of blocks of entries and a tree of all that
// belongs to consumer groups, followed by some figures.
//
//	u64 charged | tree of blocks | tree of groups | figures
//
// A block (streamblock.go) holds some hundred entries, as a node of a Redis stream
// does; its tree key is an ID at or below all of its entries' and above all of the
// block before. The groups' tree (streamgroup.go) holds groups, consumers and what is
// pending, told apart by the first byte of the key; counts of a prefix are ranks.
//
// The figures lie in blocks of 16 bytes that begin with four zeros, so that whoever
// walks over tree headers (Copy, FreeStep) finds empty trees there.

// StreamID names an entry: the time at which it was added, in ms, and a number.
type StreamID struct{ Ms, Seq uint64 }

// MaxStreamID is the highest ID; the zero ID is the lowest.
var MaxStreamID = StreamID{math.MaxUint64, math.MaxUint64}

// Compare orders IDs.
func (a StreamID) Compare(b StreamID) int {
	if c := cmp.Compare(a.Ms, b.Ms); c != 0 {
		return c
	}
	return cmp.Compare(a.Seq, b.Seq)
}

// Next returns the ID behind; none behind the highest.
func (a StreamID) Next() (StreamID, bool) {
	if a.Seq++; a.Seq == 0 {
		a.Ms++
	}
	return a, a != StreamID{}
}

// Prev returns the ID before; none before the lowest.
func (a StreamID) Prev() (StreamID, bool) {
	if a == (StreamID{}) {
		return a, false
	}
	if a.Seq--; a.Seq == math.MaxUint64 {
		a.Ms--
	}
	return a, true
}

// Append appends the ID as clients write it: "1526919030474-55".
func (a StreamID) Append(dst []byte) []byte {
	dst = strconv.AppendUint(dst, a.Ms, 10)
	return strconv.AppendUint(append(dst, '-'), a.Seq, 10)
}

func (a StreamID) appendKey(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, a.Ms), a.Seq)
}

func idOfKey(b []byte) StreamID {
	return StreamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

// StreamLimits say how much a block may hold, as stream-node-max-entries and
// stream-node-max-bytes do; 0: as much as fits.
type StreamLimits struct{ Entries, Bytes int }

// StreamSize is the length of a stream's payload.
const StreamSize = ChunkHeader + 2*tree.HeaderSize + figureBlocks*tree.HeaderSize

const figureBlocks = 6

// figures are what a stream knows of itself.
type figures struct {
	length     uint64
	last       StreamID // the highest that ever was
	maxDeleted StreamID // the highest that XDEL removed
	added      uint64   // entries ever added
	nextGroup  uint32
	bytes      uint64 // what the blocks are charged
}

// Stream is a log of entries, each with an ID and fields.
type Stream struct {
	it  Item
	lim *StreamLimits
	fig figures
	buf []byte // scratch: the entry at hand
}

// NewStream makes an item of StreamSize zero bytes, made Chunked, an empty stream.
func NewStream(it Item, lim *StreamLimits) Stream { return Stream{it: it, lim: lim} }

// OpenStream opens the item's stream.
func OpenStream(it Item, lim *StreamLimits) Stream {
	s := Stream{it: it, lim: lim}
	s.load()
	return s
}

// Open is OpenStream for a Stream that was used before, whose scratch it keeps.
func (s *Stream) Open(it Item, lim *StreamLimits) {
	s.it, s.lim = it, lim
	if cap(s.buf) > keptScratch {
		s.buf = nil
	}
	s.load()
}

// keptScratch is how large an entry may be whose scratch is kept.
const keptScratch = 4 << 10

// figureBytes copies the figures out of, or into, the blocks where they lie.
func (s *Stream) figureBytes(b *[12 * figureBlocks]byte, write bool) {
	p := s.it.Payload()[ChunkHeader+2*tree.HeaderSize:]
	for i := range figureBlocks {
		at := p[i*tree.HeaderSize+4 : (i+1)*tree.HeaderSize]
		if write {
			copy(at, b[12*i:])
		} else {
			copy(b[12*i:12*i+12], at)
		}
	}
}

func (s *Stream) load() {
	var b [12 * figureBlocks]byte
	s.figureBytes(&b, false)
	u := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	s.fig = figures{u(0), StreamID{u(1), u(2)}, StreamID{u(3), u(4)}, u(5), uint32(u(6)), u(7)}
}

// save writes the figures back.
func (s *Stream) save() {
	var b [12 * figureBlocks]byte
	f := &s.fig
	for i, u := range [...]uint64{f.length, f.last.Ms, f.last.Seq, f.maxDeleted.Ms, f.maxDeleted.Seq, f.added, uint64(f.nextGroup), f.bytes} {
		binary.LittleEndian.PutUint64(b[8*i:], u)
	}
	s.figureBytes(&b, true)
}

// Len returns the number of entries.
func (s *Stream) Len() int { return int(s.fig.length) }

// Last returns the highest ID that the stream ever gave, or was told to be.
func (s *Stream) Last() StreamID { return s.fig.last }

// MaxDeleted returns the highest ID that was deleted, except by trimming.
func (s *Stream) MaxDeleted() StreamID { return s.fig.maxDeleted }

// Added returns how many entries were ever added.
func (s *Stream) Added() uint64 { return s.fig.added }

// SetFigures replaces what the stream remembers of its past.
func (s *Stream) SetFigures(last, maxDeleted StreamID, added uint64) {
	s.fig.last, s.fig.maxDeleted, s.fig.added = last, maxDeleted, added
	s.save()
}

// First returns the lowest ID of an entry, the zero ID of none.
func (s *Stream) First() StreamID {
	for e := range s.Range(StreamID{}, MaxStreamID) {
		return e.ID
	}
	return StreamID{}
}

// Top returns the highest ID of an entry, the zero ID of none.
func (s *Stream) Top() StreamID {
	t := openTree(s.it, 0)
	if t.Len() == 0 {
		return StreamID{}
	}
	key, v := t.At(t.Len() - 1)
	return block(v).last(idOfKey(key))
}

// Blocks returns how many blocks there are.
func (s *Stream) Blocks() int {
	t := openTree(s.it, 0)
	return t.Len()
}

// Append adds an entry, whose ID is above Last. pairs are fields and values in turn.
func (s *Stream) Append(id StreamID, pairs [][]byte) {
	t := openTree(s.it, 0)
	room := 0
	if n := t.Len(); n > 0 {
		var last tree.Place
		key, v := t.Locate(&last, n-1)
		b := block(v)
		s.buf = b.appendEntry(s.buf[:0], idOfKey(key), id, pairs)
		if s.fits(b, len(s.buf)) {
			s.addTo(&t, &last, key, b)
			s.added(id, len(s.buf))
			return
		}
		room = b.used()
		if len(b)-b.used() >= spareBytes {
			t.Put(bytes.Clone(key), b[:b.used()])
		}
	}
	b := newBlock(s.buf[:0], id, pairs)
	s.buf = b
	if room = min(max(room, 2*len(b), 96), s.maxBytes()); room > len(b) {
		b = append(b, make([]byte, room-len(b))...)
	}
	var key [16]byte
	t.Put(id.appendKey(key[:0]), b)
	saveTree(s.it, 0, &t)
	s.added(id, len(s.buf)+blockCharge)
}

// spareBytes is how much room a full block may keep.
const spareBytes = 64

func (s *Stream) added(id StreamID, bytes int) {
	s.fig.length++
	s.fig.added++
	s.fig.last = id
	s.fig.bytes += uint64(bytes)
	s.save()
	Recharge(s.it, bytes)
	if cap(s.buf) > maxScratch {
		s.buf = nil
	}
}

// maxScratch limits the buffer that a Stream keeps for the next entry.
const maxScratch = 64 << 10

// maxBytes is the longest block; only one entry alone may take more.
func (s *Stream) maxBytes() int {
	if s.lim.Bytes <= 0 {
		return maxBlock
	}
	return min(s.lim.Bytes, maxBlock)
}

func (s *Stream) fits(b block, n int) bool {
	most := maxPacked
	if s.lim.Entries > 0 {
		most = min(s.lim.Entries, most)
	}
	return b.count() < most && b.used()+n <= s.maxBytes()
}

// addTo appends the entry in buf to the last block, which grows by doubling.
func (s *Stream) addTo(t *tree.Tree, last *tree.Place, key []byte, b block) {
	need := b.used() + len(s.buf)
	if need <= len(b) {
		block(t.EditFound(last)).add(s.buf)
		return
	}
	grown := make(block, min(max(2*len(b), need), s.maxBytes()))
	copy(grown, b[:b.used()])
	grown.add(s.buf)
	t.Put(bytes.Clone(key), grown)
	saveTree(s.it, 0, t)
}

// blockOf returns the position of the block that would hold an entry.
func blockOf(t *tree.Tree, id StreamID) int {
	var key [16]byte
	i, found := t.Rank(id.appendKey(key[:0]))
	if !found {
		i--
	}
	return max(i, 0)
}

// Range yields the entries with IDs of [from, to] upwards; each ends with the next.
// Entries must not come or go meanwhile.
func (s *Stream) Range(from, to StreamID) func(yield func(*StreamEntry) bool) {
	return func(yield func(*StreamEntry) bool) {
		t := openTree(s.it, 0)
		var e StreamEntry
		c := t.SeekAt(blockOf(&t, from))
		for ; c.Valid(); c.Next() {
			b, base := block(c.Value()), idOfKey(c.Key())
			for rest := b.seek(base, from); len(rest) > 0; {
				rest = e.read(b, base, rest)
				if e.ID.Compare(to) > 0 || !yield(&e) {
					return
				}
			}
		}
	}
}

// Backward is Range downwards.
func (s *Stream) Backward(from, to StreamID) func(yield func(*StreamEntry) bool) {
	return func(yield func(*StreamEntry) bool) {
		t := openTree(s.it, 0)
		var e StreamEntry
		var starts []int
		c := t.SeekAt(blockOf(&t, from))
		for ; c.Valid(); c.Prev() {
			b, base := block(c.Value()), idOfKey(c.Key())
			starts = b.starts(starts[:0])
			for i := len(starts) - 1; i >= 0; i-- {
				e.read(b, base, b[starts[i]:b.used()])
				if e.ID.Compare(from) > 0 {
					continue
				}
				if e.ID.Compare(to) < 0 || !yield(&e) {
					return
				}
			}
		}
	}
}

// Get returns the entry with an ID.
func (s *Stream) Get(id StreamID) (*StreamEntry, bool) {
	for e := range s.Range(id, id) {
		return e, true
	}
	return nil, false
}

// Has tells whether there is an entry with an ID.
func (s *Stream) Has(id StreamID) bool {
	t := openTree(s.it, 0)
	if t.Len() == 0 {
		return false
	}
	key, v := t.At(blockOf(&t, id))
	from, to := block(v).find(idOfKey(key), id)
	return from < to
}

// Delete removes an entry and tells whether it was there.
func (s *Stream) Delete(id StreamID) bool {
	t := openTree(s.it, 0)
	if t.Len() == 0 {
		return false
	}
	key, v := t.At(blockOf(&t, id))
	b := block(v)
	from, to := b.find(idOfKey(key), id)
	if from == to {
		return false
	}
	s.cut(&t, bytes.Clone(key), b, from, to, 1)
	if id.Compare(s.fig.maxDeleted) > 0 {
		s.fig.maxDeleted = id
	}
	s.save()
	return true
}

// cut takes n entries, the bytes [from, to), out of a block, which goes with the last.
func (s *Stream) cut(t *tree.Tree, key []byte, b block, from, to, n int) {
	s.fig.length -= uint64(n)
	if n == b.count() {
		s.uncharge(b.used() + blockCharge)
		t.Delete(key)
		saveTree(s.it, 0, t)
		return
	}
	b = t.Edit(key)
	b.cut(from, to, n)
	s.uncharge(to - from)
	if b.used() < len(b)/2 {
		t.Put(key, b[:b.used()])
		saveTree(s.it, 0, t)
	}
}

// uncharge counts that the blocks have lost bytes.
func (s *Stream) uncharge(bytes int) {
	s.fig.bytes -= uint64(bytes)
	Recharge(s.it, -bytes)
}

// StreamTrim says what to remove from the head of a stream.
type StreamTrim struct {
	ByID   bool
	MaxLen int64    // entries that stay
	MinID  StreamID // of those that stay
	Approx bool     // whole blocks only
	Limit  int64    // most that goes; 0: any number
	Below  StreamID // only entries before it go; zero: no such bound
}

// Trim removes entries from the head and returns how many.
func (s *Stream) Trim(trim *StreamTrim) (removed int64) {
	t := openTree(s.it, 0)
	blocks, removed, bytes := s.whole(&t, trim)
	if blocks > 0 {
		cut := t.Cut(0, blocks, make([]byte, ChunkHeader))
		saveTree(s.it, 0, &t)
		s.uncharge(bytes)
		s.fig.length -= uint64(removed)
		FreeCut(s.it, cut, bytes)
	}
	// A limit ends the work before a block of which a part could go.
	if !trim.Approx && t.Len() > 0 {
		removed += s.trimFirst(&t, trim)
	}
	s.save()
	return removed
}

// whole returns how many blocks of the head go as a whole, how many entries those have
// and what they are charged. It walks over what goes or over what stays, whichever
// is less.
func (s *Stream) whole(t *tree.Tree, trim *StreamTrim) (blocks int, entries int64, bytes int) {
	if trim.Limit == 0 && trim.Below == (StreamID{}) && s.mostGoes(t, trim) {
		return s.allBut(t, trim)
	}
	c := t.SeekAt(0)
	for ; c.Valid(); c.Next() {
		b := block(c.Value())
		left := int64(s.fig.length) - entries
		n := int64(b.count())
		if !trim.ByID && left <= trim.MaxLen || trim.Limit > 0 && entries+n > trim.Limit || !trim.takes(b, idOfKey(c.Key()), left-n) {
			break
		}
		entries += n
		bytes += b.used() + blockCharge
		blocks++
	}
	return blocks, entries, bytes
}

func (s *Stream) mostGoes(t *tree.Tree, trim *StreamTrim) bool {
	if trim.ByID {
		return blockOf(t, trim.MinID) > t.Len()/2
	}
	return trim.MaxLen < int64(s.fig.length/2)
}

// allBut is whole, from the tail.
func (s *Stream) allBut(t *tree.Tree, trim *StreamTrim) (blocks int, entries int64, bytes int) {
	entries, bytes = int64(s.fig.length), int(s.fig.bytes)
	stays := int64(0)
	blocks = t.Len()
	c := t.SeekAt(blocks - 1)
	for ; c.Valid(); c.Prev() {
		b := block(c.Value())
		if trim.takes(b, idOfKey(c.Key()), stays) {
			return blocks, entries, bytes
		}
		n := int64(b.count())
		stays += n
		entries -= n
		bytes -= b.used() + blockCharge
		blocks--
	}
	return 0, 0, 0
}

// takes tells whether a whole block goes; behind it are that many entries.
func (trim *StreamTrim) takes(b block, base StreamID, behind int64) bool {
	switch {
	case !trim.ByID && behind < trim.MaxLen:
		return false
	case !trim.ByID && trim.Below == (StreamID{}):
		return true
	}
	last := b.last(base)
	return (!trim.ByID || last.Compare(trim.MinID) < 0) && !trim.bars(last)
}

// bars tells whether an entry stays whatever else is said.
func (trim *StreamTrim) bars(id StreamID) bool {
	return trim.Below != (StreamID{}) && id.Compare(trim.Below) >= 0
}

// trimFirst removes entries from the head of the first block.
func (s *Stream) trimFirst(t *tree.Tree, trim *StreamTrim) int64 {
	key, v := t.At(0)
	b := block(v)
	from := b.begin()
	to, n, _ := trim.part(b, idOfKey(key), int64(s.fig.length))
	if n > 0 {
		s.cut(t, bytes.Clone(key), b, from, to, n)
	}
	return int64(n)
}

// part returns up to where the head of a block goes, how many entries that is and the last of
// them. With the block there are length entries.
func (trim *StreamTrim) part(b block, base StreamID, length int64) (to, n int, last StreamID) {
	to = b.begin()
	var e StreamEntry
	for rest := b.entries(); len(rest) > 0; n++ {
		if !trim.ByID && length-int64(n) <= trim.MaxLen {
			break
		}
		rest = e.read(b, base, rest)
		if trim.ByID && e.ID.Compare(trim.MinID) >= 0 || trim.bars(e.ID) {
			break
		}
		to, last = b.used()-len(rest), e.ID
	}
	return to, n, last
}
