package json

import (
	"errors"
	"math"
	"strconv"
	"unicode/utf8"
)

// Errors of FromCBOR.
var (
	ErrCBOR    = errors.New("malformed or unsupported CBOR")
	ErrTooLong = errors.New("JSON text exceeds the size limit")
)

// FromCBOR converts a document from the CBOR (RFC 8949) that RedisJSON 8.8 saves to JSON text of at
// most limit bytes. It supports definite lengths and little-endian typed arrays (RFC 8746).
func FromCBOR(cbor []byte, limit int) ([]byte, error) {
	d := cborDecoder{in: cbor, limit: limit}
	d.value(1)
	if d.ok() && len(d.in) > 0 {
		d.fail(ErrCBOR)
	}
	if d.err != nil {
		return nil, d.err
	}
	return d.out, nil
}

// Major types of CBOR.
const (
	cborUnsigned = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

type cborDecoder struct {
	in, out []byte
	limit   int
	err     error // the first error
}

func (d *cborDecoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

// ok enforces the size limit and reports whether decoding may continue.
func (d *cborDecoder) ok() bool {
	if len(d.out) > d.limit {
		d.fail(ErrTooLong)
	}
	return d.err == nil
}

func (d *cborDecoder) take(n uint64) (b []byte) {
	if n > uint64(len(d.in)) {
		d.fail(ErrCBOR)
		return nil
	}
	b, d.in = d.in[:n], d.in[n:]
	return b
}

// head reads an item's major type and argument. The argument occupied size additional bytes.
func (d *cborDecoder) head() (major byte, arg uint64, size int) {
	first := d.take(1)
	if d.err != nil {
		return 0, 0, 0
	}
	switch info := first[0] & 31; {
	case info < 24:
		arg = uint64(info)
	case info < 28:
		size = 1 << (info - 24)
		for _, b := range d.take(uint64(size)) {
			arg = arg<<8 | uint64(b)
		}
	default:
		d.fail(ErrCBOR)
	}
	return first[0] >> 5, arg, size
}

// length reads the head of an item that must have the given major type.
func (d *cborDecoder) length(want byte) uint64 {
	major, n, _ := d.head()
	if major != want {
		d.fail(ErrCBOR)
	}
	return n
}

func (d *cborDecoder) value(depth int) {
	switch major, arg, size := d.head(); {
	case major == cborUnsigned:
		d.out = strconv.AppendUint(d.out, arg, 10)
	case major == cborNegative && arg <= math.MaxInt64:
		d.out = strconv.AppendInt(d.out, -1-int64(arg), 10)
	case major == cborText:
		d.text(arg)
	case major == cborSimple:
		d.simple(arg, size)
	case depth > MaxDepth:
		d.fail(ErrDepth)
	case major == cborArray:
		d.sequence("[]", arg, func() { d.value(depth + 1) })
	case major == cborMap:
		d.sequence("{}", arg, func() {
			d.text(d.length(cborText))
			d.out = append(d.out, ':')
			d.value(depth + 1)
		})
	case major == cborTag:
		d.typedArray(arg)
	default:
		d.fail(ErrCBOR)
	}
}

// sequence writes n comma-separated items between a pair of brackets.
func (d *cborDecoder) sequence(brackets string, n uint64, item func()) {
	d.out = append(d.out, brackets[0])
	for i := uint64(0); i < n && d.ok(); i++ {
		if i > 0 {
			d.out = append(d.out, ',')
		}
		item()
	}
	d.out = append(d.out, brackets[1])
}

func (d *cborDecoder) text(n uint64) {
	b := d.take(n)
	if !utf8.Valid(b) {
		d.fail(ErrCBOR)
	}
	d.out = append(d.out, '"')
	for len(b) > 0 && d.ok() { // escaping can make a string six times as long
		r, size := utf8.DecodeRune(b)
		d.out, b = appendRune(d.out, r), b[size:]
	}
	d.out = append(d.out, '"')
}

func (d *cborDecoder) simple(arg uint64, size int) {
	switch {
	case size == 2:
		d.float(float16.value(arg))
	case size == 4:
		d.float(float64(math.Float32frombits(uint32(arg))))
	case size == 8:
		d.float(math.Float64frombits(arg))
	case size == 0 && arg >= 20 && arg <= 22:
		d.out = append(d.out, [...]string{"false", "true", "null"}[arg-20]...)
	default:
		d.fail(ErrCBOR)
	}
}

func (d *cborDecoder) float(f float64) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		d.out = append(d.out, "null"...)
		return
	}
	d.out = appendFloat(d.out, f)
}

// typedArrays describes the elements of typed arrays by tag.
var typedArrays = map[uint64]struct {
	size   uint64
	signed bool
	float  func(bits uint64) float64 // nil for integers
}{
	64: {size: 1}, 69: {size: 2}, 70: {size: 4}, 71: {size: 8},
	72: {size: 1, signed: true}, 77: {size: 2, signed: true}, 78: {size: 4, signed: true}, 79: {size: 8, signed: true},
	84: {size: 2, float: float16.shortest}, 85: {size: 4, float: shortestFloat32}, 86: {size: 8, float: math.Float64frombits},
	0x10000: {size: 2, float: bfloat16.shortest}, // specific to RedisJSON
}

func (d *cborDecoder) typedArray(tag uint64) {
	t, known := typedArrays[tag]
	n := d.length(cborBytes)
	if !known || n%t.size != 0 {
		d.fail(ErrCBOR)
		return
	}
	d.sequence("[]", n/t.size, func() {
		var bits uint64
		for i, b := range d.take(t.size) {
			bits |= uint64(b) << (8 * i)
		}
		switch unused := 64 - 8*t.size; {
		case t.float != nil:
			d.float(t.float(bits))
		case t.signed:
			d.out = strconv.AppendInt(d.out, int64(bits<<unused)>>unused, 10)
		default:
			d.out = strconv.AppendUint(d.out, bits, 10)
		}
	})
}
