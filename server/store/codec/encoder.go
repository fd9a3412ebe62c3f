package codec

import (
	"encoding/binary"
	"math/bits"
)

// Effort is the number of earlier positions that the encoder compares with each position.
type Effort int

// Thorough produces blocks that are a few percent smaller than those of Fast.
const (
	Fast     Effort = 8
	Thorough Effort = 64
)

const (
	// The LZ4 block format sets these limits.
	minMatch     = 4
	window       = 1 << 16
	lastLiterals = 5  // a block ends with this many literals
	lastMatch    = 12 // no match starts in this many final bytes

	// The encoder skips matches of four bytes. Each would save one byte, and take as long to decode as any other.
	shortestMatch = 5

	hashBits  = 15
	longMatch = 32 // is taken without looking for a longer one at the next position
	skipShift = 5  // the step grows by one for each 32 bytes without a match
)

// EncoderBytes is the size of an Encoder without its dictionary.
const EncoderBytes = 2 * 2 * (1<<hashBits + window)

// chains links the positions that have the same hash, newest first. Positions are stored modulo
// the window, and 0 ends a chain.
type chains struct {
	head [1 << hashBits]uint16
	prev [window]uint16
}

func (c *chains) insert(hash uint32, at int) {
	c.prev[uint16(at)], c.head[hash] = c.head[hash], uint16(at)
}

// Encoder compresses values. The zero value has no dictionary. It is not safe for concurrent use.
type Encoder struct {
	dictionary            []byte
	inDictionary, inValue chains
	valueMask             uint32 // a short value uses, and clears, only a part of inValue.head
}

// hashAt hashes shortestMatch bytes, but reads eight.
func hashAt(b []byte, at int) uint32 {
	return uint32(binary.LittleEndian.Uint64(b[at:]) << (64 - 8*shortestMatch) * 0x9E3779B97F4A7C15 >> (64 - hashBits))
}

// SetDictionary indexes a dictionary of at most 64 KiB, which must not change afterwards.
func (e *Encoder) SetDictionary(dictionary []byte) {
	e.dictionary = dictionary
	clear(e.inDictionary.head[:])
	for at := 0; at+8 <= len(dictionary); at++ {
		e.inDictionary.insert(hashAt(dictionary, at), at)
	}
}

// Append appends the compressed form of src to dst.
func (e *Encoder) Append(dst, src []byte, effort Effort) []byte {
	e.valueMask = 1<<min(bits.Len(uint(len(src)))+2, hashBits) - 1
	clear(e.inValue.head[:e.valueMask+1])
	emitted, last := 0, len(src)-lastMatch
	for at := 0; at < last; {
		length, offset := e.search(src, at, shortestMatch-1, effort)
		if offset == 0 {
			at += 1 + (at-emitted)>>skipShift
			continue
		}
		indexed := at + 1
		for length < longMatch && indexed < last {
			nextLength, nextOffset := e.search(src, indexed, length, effort)
			if indexed++; nextOffset == 0 {
				break
			}
			at, length, offset = at+1, nextLength, nextOffset
		}
		for at > emitted && e.repeats(src, at-1, offset) {
			at, length = at-1, length+1
		}
		dst = appendLiterals(dst, src[emitted:at], length-minMatch)
		dst = appendLength(binary.LittleEndian.AppendUint16(dst, uint16(offset)), length-minMatch)
		at += length
		for emitted = at; indexed < min(at, last); indexed++ {
			e.inValue.insert(hashAt(src, indexed)&e.valueMask, indexed)
		}
	}
	return appendLiterals(dst, src[emitted:], 0)
}

// repeats reports whether a byte equals the one offset bytes before it. The dictionary precedes src.
func (e *Encoder) repeats(src []byte, at, offset int) bool {
	if at >= offset {
		return src[at] == src[at-offset]
	}
	from := len(e.dictionary) + at - offset
	return from >= 0 && src[at] == e.dictionary[from]
}

// search indexes a position and returns its longest match. The offset is 0 if none is longer than best.
// The dictionary wins a tie, because the decoder stalls when it reads bytes that it has just written.
func (e *Encoder) search(src []byte, at, best int, effort Effort) (length, offset int) {
	hash, rest, dictionary := hashAt(src, at), src[at:len(src)-lastLiterals], e.dictionary
	link, tooFar := e.inDictionary.head[hash], max(at+len(dictionary)-window, 0)
	for left := effort; int(link) > tooFar && left > 0 && best < len(rest); left, link = left-1, e.inDictionary.prev[link] {
		if from := dictionary[link:]; best < len(from) && from[best] == rest[best] {
			if n := commonPrefix(rest, from); n > best {
				best, offset = n, at+len(from)
			}
		}
	}
	link = e.inValue.head[hash&e.valueMask]
	e.inValue.insert(hash&e.valueMask, at)
	for left := effort; link != 0 && left > 0 && best < len(rest); left, link = left-1, e.inValue.prev[link] {
		if distance := int(uint16(at) - link); distance != 0 && src[at-distance+best] == rest[best] {
			if n := commonPrefix(rest, src[at-distance:]); n > best {
				best, offset = n, distance
			}
		}
	}
	return best, offset
}

func commonPrefix(a, b []byte) (n int) {
	limit := min(len(a), len(b))
	for ; n+8 <= limit; n += 8 {
		if diff := binary.LittleEndian.Uint64(a[n:]) ^ binary.LittleEndian.Uint64(b[n:]); diff != 0 {
			return n + bits.TrailingZeros64(diff)/8
		}
	}
	for n < limit && a[n] == b[n] {
		n++
	}
	return n
}

// appendLiterals starts a sequence. Its token holds the first four bits of both lengths.
func appendLiterals(dst, literals []byte, matchLength int) []byte {
	dst = append(dst, byte(min(len(literals), 15)<<4|min(matchLength, 15)))
	return append(appendLength(dst, len(literals)), literals...)
}

// appendLength appends the part of a length that does not fit into the token.
func appendLength(dst []byte, n int) []byte {
	for n -= 15; n >= 0; n -= 255 {
		dst = append(dst, byte(min(n, 255)))
	}
	return dst
}
