package store

import (
	"bytes"
	"encoding/binary"
)

// delta describes old bytes by their differences from a base:
//
//	uvarint length | uvarint common suffix | (uvarint equal bytes | uvarint n | n other bytes) ...
//
// Up to the common suffix, bytes are compared at the same offset. That is short for overwritten bytes, and
// for one insertion or deletion.
type delta []byte

// deltaBlock is how many bytes are compared at a time.
const deltaBlock = 16

// makeDelta returns the delta from which apply restores old.
func makeDelta(old, base []byte) delta {
	length := len(old)
	for min(len(old), len(base)) >= deltaBlock && bytes.Equal(old[len(old)-deltaBlock:], base[len(base)-deltaBlock:]) {
		old, base = old[:len(old)-deltaBlock], base[:len(base)-deltaBlock]
	}
	var scratch [512]byte
	d := binary.AppendUvarint(scratch[:0], uint64(length))
	d = binary.AppendUvarint(d, uint64(length-len(old)))
	equal := func(at int) bool {
		end := min(at+deltaBlock, len(old))
		return end <= len(base) && bytes.Equal(old[at:end], base[at:end])
	}
	for at := 0; at < len(old); {
		from := at
		for from < len(old) && equal(from) {
			from = min(from+deltaBlock, len(old))
		}
		to := from
		for to < len(old) && !equal(to) {
			to = min(to+deltaBlock, len(old))
		}
		d = binary.AppendUvarint(d, uint64(from-at))
		d = binary.AppendUvarint(d, uint64(to-from))
		d, at = append(d, old[from:to]...), to
	}
	return bytes.Clone(d)
}

// apply returns the old bytes, given the same base.
func (d delta) apply(base []byte) []byte {
	next := func() int {
		x, n := binary.Uvarint(d)
		d = d[n:]
		return int(x)
	}
	old := make([]byte, next())
	suffix := next()
	copy(old, base)
	copy(old[len(old)-suffix:], base[len(base)-suffix:])
	for at := 0; len(d) > 0; {
		at += next()
		n := next()
		at += copy(old[at:], d[:n])
		d = d[n:]
	}
	return old
}
