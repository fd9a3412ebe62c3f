// Package pack puts fields into the messages that nodes send each other and keep,
// and reads them off the front again: numbers as varints or of eight bytes (little
// endian), bytes behind their length. What a message holds, and in which order, is
// its owner's business.
package pack

import "encoding/binary"

// Reader reads fields off the front of a message. The first that is not there makes
// it bad, and it and all that follow are zero, so decoders ask once, at their end.
// Reader{Rest: message} is ready.
type Reader struct {
	Rest []byte // what is not yet read
	Bad  bool
}

// Fail makes the reader bad: what was read means nothing.
func (r *Reader) Fail() { r.Rest, r.Bad = nil, true }

// More tells whether there is anything left to read.
func (r *Reader) More() bool { return len(r.Rest) > 0 }

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.Rest) < 1 {
		r.Fail()
		return 0
	}
	v := r.Rest[0]
	r.Rest = r.Rest[1:]
	return v
}

// U64 reads a number of eight bytes.
func (r *Reader) U64() uint64 {
	if len(r.Rest) < 8 {
		r.Fail()
		return 0
	}
	v := binary.LittleEndian.Uint64(r.Rest)
	r.Rest = r.Rest[8:]
	return v
}

// Uvarint reads a varint. Most are small, so those of one byte are read in line.
func (r *Reader) Uvarint() uint64 {
	if len(r.Rest) > 0 && r.Rest[0] < 0x80 {
		v := r.Rest[0]
		r.Rest = r.Rest[1:]
		return uint64(v)
	}
	return r.uvarint()
}

func (r *Reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Varint reads a signed varint.
func (r *Reader) Varint() int64 {
	v, n := binary.Varint(r.Rest)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Take returns the next n bytes where they are.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.Rest)) {
		r.Fail()
		return nil
	}
	v := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return v
}

// Bytes reads a length and returns so many bytes where they are.
func (r *Reader) Bytes() []byte { return r.Take(r.Uvarint()) }

// Text reads bytes as a string, a copy.
func (r *Reader) Text() string { return string(r.Bytes()) }

// AppendBytes appends what Bytes and Text read.
func AppendBytes[T []byte | string](dst []byte, v T) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(v)))
	return append(dst, v...)
}

// AppendFlag appends a byte, 1 or 0.
func AppendFlag(dst []byte, set bool) []byte {
	if set {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// AppendUvarints appends each number as an unsigned varint.
func AppendUvarints(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}
