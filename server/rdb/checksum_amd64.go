package rdb

import "golang.org/x/sys/cpu"

const (
	foldBlock = 64
	maxFold   = 1 << 20 // bytes per call, because assembly cannot be preempted
)

// foldFactors advance the two halves of a 128-bit lane by one block. Each exponent is reduced by
// one, because the product of bit-reflected operands is shifted by one bit.
var foldFactors = [2]uint64{powerOfX(8*foldBlock + 63), powerOfX(8*foldBlock - 1)}

// powerOfX returns x^n modulo the polynomial, bit-reflected.
func powerOfX(n int) uint64 {
	p := uint64(1) << 63
	for range n {
		p = p>>1 ^ (p&1)*jonesPolynomial
	}
	return p
}

// update gives the same result as updateTables, using carry-less multiplication for long inputs.
func update(crc uint64, b []byte) uint64 {
	for len(b) >= 2*foldBlock && cpu.X86.HasPCLMULQDQ {
		var block [foldBlock]byte
		n := min(len(b), maxFold) &^ (foldBlock - 1)
		fold(&block, crc, &b[0], n, &foldFactors)
		crc, b = updateTables(0, block[:]), b[n:]
	}
	return updateTables(crc, b)
}

// fold reduces n bytes, which are two or more whole blocks, to one block with the same CRC.
//
//go:noescape
func fold(block *[foldBlock]byte, crc uint64, b *byte, n int, factors *[2]uint64)
