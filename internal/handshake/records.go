package handshake

// A TLS record starts with its type (1 byte), a version (2) and the length of its body (2). See RFC 8446, section 5.1.
const (
	recordHandshake = 22
	headerSize      = 5
)

// Records finds the boundaries of TLS records in a stream. It validates nothing, because crypto/tls does.
type Records struct {
	copied int32  // bytes of the current record
	body   uint16 // the last two bytes of the header so far
}

// Copy is like the built-in copy, but stops at the end of a record. Successive calls must continue the stream.
func (r *Records) Copy(dst, src []byte) int {
	src = src[:min(len(src), len(dst))]
	n := 0
	for ; r.copied < headerSize && n < len(src); n++ {
		r.body = r.body<<8 | uint16(src[n])
		r.copied++
	}
	if r.copied >= headerSize {
		missing := headerSize + int(r.body) - int(r.copied)
		taken := min(missing, len(src)-n)
		n += taken
		if r.copied += int32(taken); taken == missing {
			r.copied = 0
		}
	}
	return copy(dst, src[:n])
}

// Partial returns how many bytes of an incomplete record have been copied.
func (r *Records) Partial() int { return int(r.copied) }
