package codec

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
)

// The decoder copies literals and matches in fixed sizes, and lets the next copy overwrite the excess.
// Their lengths are unpredictable, so an exact copy would cost several branch misses.
const (
	vectorLen = 16
	strideLen = 2 * vectorLen
)

type (
	vector = [vectorLen]byte
	stride = [strideLen]byte
)

// AppendDecoded appends the value of a block to dst. size is the length of that value. It panics if
// the block is invalid, because the process's memory is then corrupt.
func AppendDecoded(dst, block, dictionary []byte, size int) []byte {
	start := len(dst)
	dst = slices.Grow(dst, size+strideLen)
	if n := decode(dst[start:start+size+strideLen], block, dictionary); n != size {
		panic(fmt.Sprintf("internal error: a compressed value is corrupt: decoded %d bytes instead of %d", n, size))
	}
	return dst[:start+size]
}

// decode returns the length of the value. dst must have room for strideLen more bytes.
func decode(dst, block, dictionary []byte) (out int) {
	sources := [2][]byte{dst, dictionary}
	for in := 0; ; {
		token := int(block[in])
		n := token >> 4
		if in++; n < 15 && in+vectorLen <= len(block) {
			*(*vector)(dst[out : out+vectorLen]) = vector(block[in : in+vectorLen])
		} else {
			if n == 15 {
				n, in = extendLength(block, in, n)
			}
			copy(dst[out:], block[in:in+n])
		}
		if in, out = in+n, out+n; in >= len(block) {
			return out
		}

		word := binary.LittleEndian.Uint32(block[in : in+4]) // the last literals are still to come
		extended := (token&15 + 1) >> 4                      // 1 if a length byte follows the offset
		offset, extra := int(uint16(word)), int(uint8(word>>16))*extended
		if n, in = minMatch+token&15+extra, in+2+extended; extra == 255 {
			n, in = extendLength(block, in, n)
		}
		inDictionary := (out - offset) >> (bits.UintSize - 1) // all ones or zero
		source, from := sources[inDictionary&1], out-offset+len(dictionary)&inDictionary
		if offset >= vectorLen && from+n+strideLen <= len(source) {
			for i := 0; i < n; i += strideLen {
				copyStride((*stride)(dst[out+i:out+i+strideLen]), (*stride)(source[from+i:from+i+strideLen]))
			}
		} else {
			copyMatch(dst[:out+n], dictionary, out, offset)
		}
		out += n
	}
}

// extendLength adds the length bytes at a position to n. It also returns the position after them.
func extendLength(block []byte, at, n int) (length, next int) {
	for ; block[at] == 255; at++ {
		n += 255
	}
	return n + int(block[at]), at + 1
}

// copyStride copies in ascending order, so src may overlap dst if it starts at least vectorLen bytes earlier.
func copyStride(dst, src *stride) {
	*(*vector)(dst[:]) = vector(src[:])
	*(*vector)(dst[vectorLen:]) = vector(src[vectorLen:])
}

// copyMatch fills dst[out:] with any match, including one that overlaps itself or continues past the dictionary's end.
func copyMatch(dst, dictionary []byte, out, offset int) {
	if offset == 0 {
		panic("internal error: a compressed value is corrupt: a match has offset 0")
	}
	if offset > out {
		out += copy(dst[out:], dictionary[len(dictionary)+out-offset:])
	}
	for from := out - offset; out < len(dst); {
		out += copy(dst[out:], dst[from:out])
	}
}
