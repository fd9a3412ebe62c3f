// Package vector implements the inner loops of bitmaps and HyperLogLogs.
//
// Each function passes a prefix of its input to an AVX2 loop if the CPU has one, and the rest to a
// portable loop over 64-bit words. Both give the same result.
package vector

import (
	"encoding/binary"
	"math/bits"
)

// And stores a & b in dst. dst and a must be at least as long as b, and may be the same slice.
func And(dst, a, b []byte) {
	n := andPrefix(dst[:len(b)], a[:len(b)], b)
	andWords(dst[n:], a[n:], b[n:])
}

// Or is like And, but stores a | b.
func Or(dst, a, b []byte) {
	n := orPrefix(dst[:len(b)], a[:len(b)], b)
	orWords(dst[n:], a[n:], b[n:])
}

// Not inverts b.
func Not(b []byte) { notWords(b[notPrefix(b):]) }

// OnesCount returns the number of bits that are set in b.
func OnesCount(b []byte) int {
	count, n := onesCountPrefix(b)
	return count + onesCountWords(b[n:])
}

// MaxSixBit raises each byte of dst to the corresponding little-endian six-bit field of packed.
// The length of dst must be a multiple of 8, and its bytes must be below 64.
func MaxSixBit(dst, packed []byte) {
	n := maxSixBitPrefix(dst, packed[:len(dst)/4*3])
	maxSixBitWords(dst[n:], packed[n/4*3:])
}

// PackSixBit writes the bytes of src as the six-bit fields that MaxSixBit reads.
func PackSixBit(packed, src []byte) {
	n := packSixBitPrefix(packed[:len(src)/4*3], src)
	packSixBitWords(packed[n/4*3:], src[n:])
}

func packSixBitWords(packed, src []byte) {
	for ; len(src) >= 8 && len(packed) >= 6; src, packed = src[8:], packed[6:] {
		x := load(src)
		x = x&0x003f003f003f003f | x>>2&0x0fc00fc00fc00fc0
		x = x&0x00000fff00000fff | x>>4&0x00fff00000fff000
		x = x&0xffffff | x>>32<<24
		binary.LittleEndian.PutUint32(packed, uint32(x))
		binary.LittleEndian.PutUint16(packed[4:], uint16(x>>32))
	}
}

func load(b []byte) uint64     { return binary.LittleEndian.Uint64(b) }
func store(b []byte, x uint64) { binary.LittleEndian.PutUint64(b, x) }

func andWords(dst, a, b []byte) {
	for ; len(dst) >= 8 && len(a) >= 8 && len(b) >= 8; dst, a, b = dst[8:], a[8:], b[8:] {
		store(dst, load(a)&load(b))
	}
	for i, x := range b {
		dst[i] = a[i] & x
	}
}

func orWords(dst, a, b []byte) {
	for ; len(dst) >= 8 && len(a) >= 8 && len(b) >= 8; dst, a, b = dst[8:], a[8:], b[8:] {
		store(dst, load(a)|load(b))
	}
	for i, x := range b {
		dst[i] = a[i] | x
	}
}

func notWords(b []byte) {
	for ; len(b) >= 8; b = b[8:] {
		store(b, ^load(b))
	}
	for i, x := range b {
		b[i] = ^x
	}
}

func onesCountWords(b []byte) (n int) {
	for ; len(b) >= 32; b = b[32:] {
		n += bits.OnesCount64(load(b)) + bits.OnesCount64(load(b[8:])) +
			bits.OnesCount64(load(b[16:])) + bits.OnesCount64(load(b[24:]))
	}
	for _, x := range b {
		n += bits.OnesCount8(x)
	}
	return n
}

func maxSixBitWords(dst, packed []byte) {
	const high = 0x8080808080808080
	for ; len(dst) >= 8 && len(packed) >= 6; dst, packed = dst[8:], packed[6:] {
		x := uint64(binary.LittleEndian.Uint32(packed)&0xffffff) | uint64(binary.LittleEndian.Uint32(packed[2:])>>8)<<32
		x = x&0x00000fff00000fff | x<<4&0x0fff00000fff0000
		x = x&0x003f003f003f003f | x<<2&0x3f003f003f003f00
		diff := (load(dst) | high) - x // a byte keeps its high bit if dst is not smaller
		keep := diff & high
		store(dst, x+diff&(keep-keep>>7))
	}
}
