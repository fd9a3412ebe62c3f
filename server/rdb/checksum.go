package rdb

import (
	"encoding/binary"
	"hash/crc64"
)

const jonesPolynomial = 0x95ac9329ac4bc9b5

// jones holds the slicing-by-16 tables: jones[n][b] is the CRC of byte b followed by n zero bytes.
// Package crc64 keeps such tables only for its own two polynomials.
var jones = func() *[16]crc64.Table {
	t := &[16]crc64.Table{*crc64.MakeTable(jonesPolynomial)}
	for n := 1; n < len(t); n++ {
		for b, crc := range &t[n-1] {
			t[n][b] = t[0][byte(crc)] ^ crc>>8
		}
	}
	return t
}()

// updateTables is Redis's CRC-64: without the inversions of Go's.
func updateTables(crc uint64, b []byte) uint64 {
	t := jones
	for ; len(b) >= 16; b = b[16:] {
		x := crc ^ binary.LittleEndian.Uint64(b)
		crc = t[7][b[8]] ^ t[6][b[9]] ^ t[5][b[10]] ^ t[4][b[11]] ^ t[3][b[12]] ^ t[2][b[13]] ^ t[1][b[14]] ^ t[0][b[15]] ^
			t[15][byte(x)] ^ t[14][byte(x>>8)] ^ t[13][byte(x>>16)] ^ t[12][byte(x>>24)] ^
			t[11][byte(x>>32)] ^ t[10][byte(x>>40)] ^ t[9][byte(x>>48)] ^ t[8][x>>56]
	}
	for _, c := range b {
		crc = t[0][byte(crc)^c] ^ crc>>8
	}
	return crc
}

// Checksum is the CRC-64 (Jones) with which files and payloads end.
func Checksum(b []byte) uint64 { return update(0, b) }

// checksummer computes the Checksum of many short pieces. It collects them first, because update
// is several times faster per byte on a long input.
type checksummer struct {
	crc     uint64
	pending []byte
}

const maxPendingSum = 4 << 10

func (c *checksummer) add(b []byte) {
	if len(c.pending)+len(b) <= maxPendingSum {
		c.pending = append(c.pending, b...)
		return
	}
	c.crc, c.pending = update(c.sum(), b), c.pending[:0]
}

func (c *checksummer) sum() uint64 { return update(c.crc, c.pending) }
