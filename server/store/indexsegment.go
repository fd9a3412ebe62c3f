package store

import (
	"encoding/binary"
	"math/bits"
)

// segment describes a block of sorted index records. The block starts with the heap's header word,
// which is followed by records 1 to count. Each record is a little-endian number of width bytes:
//
//	high bits: the fragment without its top depth bits, which the whole segment shares
//	low bits:  the handle
//
// When an index doubles in size, handles need one more bit and fragments need one fewer. Five bytes
// therefore suffice at any size, unless other databases or large collections use many of the handles.
//
// A record is read as the top of the 8-byte word that ends with it. The remaining bytes of that
// word belong to the previous record, and do not affect the order.
//
// Shift counts are masked so that the compiler omits its range checks.
type segment struct {
	handle uint32
	count  uint16
	depth  uint8
	width  uint8
}

const minRecordWidth = 5

// recordWidth returns the number of bytes that a record needs for a handle at the given depth.
func recordWidth(handle uint32, depth uint8) uint8 {
	return max(minRecordWidth, (32-depth+uint8(bits.Len32(handle))+7)/8)
}

// end returns the offset in the block at which record i ends.
func (sg *segment) end(i int) int { return 8 + i*int(sg.width) }

// payload returns the size to allocate for n records. It includes two unused bytes of the header word.
func (sg *segment) payload(n int) int { return 2 + n*int(sg.width) }

// padding returns the number of bits below a record in its word.
func (sg *segment) padding() uint8 { return (64 - 8*sg.width) & 63 }

// word returns the word of record i.
func (sg *segment) word(block []byte, i int) uint64 {
	at := i * int(sg.width)
	return binary.LittleEndian.Uint64(block[at : at+8])
}

// firstWord returns the lowest word that has the given fragment.
func (sg *segment) firstWord(frag uint32) uint64 { return uint64(frag) << ((32 + sg.depth) & 63) }

// encode returns the lowest word that has the given fragment and handle.
func (sg *segment) encode(frag, handle uint32) uint64 {
	return sg.firstWord(frag) | uint64(handle)<<sg.padding()
}

// suffix returns the bits of the fragment that a word stores.
func (sg *segment) suffix(word uint64) uint32 { return uint32(word >> ((32 + sg.depth) & 63)) }

// matches reports whether record i exists and has the same fragment as word.
func (sg *segment) matches(block []byte, i int, word uint64) bool {
	return i <= int(sg.count) && sg.suffix(sg.word(block, i)^word) == 0
}

// handleAt returns the handle of record i.
func (sg *segment) handleAt(block []byte, i int) uint32 {
	return uint32(sg.word(block, i) & (sg.firstWord(1) - 1) >> sg.padding())
}

// maxHandle returns the highest handle in the segment.
func (sg *segment) maxHandle(block []byte) (highest uint32) {
	for i := 1; i <= int(sg.count); i++ {
		highest = max(highest, sg.handleAt(block, i))
	}
	return highest
}

// span returns the segment's range of fragments, given any fragment in that range.
func (sg *segment) span(frag uint64) (first, end uint64) {
	size := uint64(1) << (32 - sg.depth)
	first = frag &^ (size - 1)
	return first, first + size
}

// put writes record i with two overlapping stores, which leave its neighbours unchanged.
func (sg *segment) put(block []byte, i int, word uint64) {
	record := block[sg.end(i-1):sg.end(i)]
	binary.LittleEndian.PutUint32(record, uint32(word>>sg.padding()))
	binary.LittleEndian.PutUint32(record[len(record)-4:], uint32(word>>32))
}

// recode returns record i as a word of another segment, which must be at least as deep.
func (sg *segment) recode(block []byte, i int, to *segment) uint64 {
	return to.encode(sg.suffix(sg.word(block, i)), sg.handleAt(block, i))
}

// guess returns the expected position of a word: from 1 to count, or 1 in an empty segment.
func (sg *segment) guess(word uint64) int { return 1 + int(word>>32*uint64(sg.count)>>32) }

// bound returns the position of the first record that is not below want, or count+1.
func (sg *segment) bound(block []byte, want uint64) int {
	n, i := int(sg.count), sg.guess(want)
	if i <= n && sg.word(block, i) < want {
		for i++; i <= n && sg.word(block, i) < want; i++ {
		}
		return i
	}
	for i > 1 && sg.word(block, i-1) >= want {
		i--
	}
	return i
}
