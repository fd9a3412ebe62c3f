package rdb

import (
	"encoding/binary"
	"sync"
)

// The payload of DUMP is a value and a footer:
//
//	1 byte    type
//	n bytes   value
//	2 bytes   version, little-endian
//	8 bytes   CRC-64 of all before it, little-endian; 0: none
const footerLength = 2 + 8

// Payload is one whose footer was right.
type Payload struct {
	Body    []byte // type and value
	version int

	templates map[uint64][][]byte // of the file from which the value was captured
}

// Version returns the RDB version of the payload.
func (p Payload) Version() int { return p.version }

// Type returns the type of the value.
func (p Payload) Type() Type {
	in := input{rest: p.Body[1:], version: p.version}
	return in.typeOfModule(typeIn(p.version, p.Body[0]))
}

// Seal appends the footer to type and value.
func Seal(b []byte, version uint16) []byte {
	b = binary.LittleEndian.AppendUint16(b, version)
	return binary.LittleEndian.AppendUint64(b, Checksum(b))
}

// Open checks a payload's footer.
func Open(b []byte) (Payload, error) {
	if len(b) < footerLength {
		return Payload{}, ErrChecksum
	}
	p := Payload{Body: b[:len(b)-footerLength], version: versionOf(b)}
	sum := binary.LittleEndian.Uint64(b[len(b)-8:])
	if !readable(p.version) || sum != 0 && sum != Checksum(b[:len(b)-8]) {
		return Payload{}, ErrChecksum
	}
	if len(p.Body) == 0 {
		return Payload{}, ErrFormat
	}
	return p, nil
}

func versionOf(payload []byte) int {
	return int(binary.LittleEndian.Uint16(payload[len(payload)-footerLength:]))
}

// Newer tells whether a payload is of a version above that of Redis 7.2.
func Newer(payload []byte) bool {
	return len(payload) >= footerLength && (versionOf(payload) >= VersionFields || holdsCBOR(payload))
}

// Read reads the value into a sink; nil only checks it.
func (p Payload) Read(lim Limits, sink Sink) error {
	in := p.input(lim.string())
	defer in.release()
	err := in.value(p.Type(), sink)
	if err == nil && len(in.rest) > 0 {
		err = ErrFormat
	}
	return err
}

// Load stores the value as the key that l describes.
func (p Payload) Load(lim Limits, l Loader) error {
	sink := loaders.Get().(*Loader)
	*sink = l
	err := sink.End(p.Read(lim, sink))
	*sink = Loader{}
	loaders.Put(sink)
	return err
}

var loaders = sync.Pool{New: func() any { return new(Loader) }}

// inputs keeps the parsers of payloads with their buffers, which are larger than most values.
var inputs = sync.Pool{New: func() any { return new(input) }}

const maxPooledBytes = 16 << 10

// input returns a parser that is positioned after the type. The caller must release it.
func (p Payload) input(limit int) *input {
	in := inputs.Get().(*input)
	in.rest, in.limit, in.version, in.templates = p.Body[1:], limit, p.version, p.templates
	return in
}

func (in *input) release() {
	v := &in.values
	if cap(in.packed)+cap(v.a)+cap(v.b)+cap(v.c) <= maxPooledBytes {
		*in = input{packed: in.packed, values: values{a: v.a, b: v.b, c: v.c}}
		inputs.Put(in)
	}
}
