package network

import (
	"bytes"
	"crypto/tls"
	"reflect"
	"sync"
)

// A tls.Conn keeps a buffer as large as the largest record that it has received, and has no method to free it. For
// 3,000 pooled connections that is 55 MB, which the cache would pay for with keys. A loop therefore lends the buffer
// from a pool, by assigning to two unexported fields between records.
//
// If a Go release renames the fields or changes their types, connections keep their buffers and still work, and
// TestIdleTLSConnectionsHoldNoRecordBuffer fails.

// maxRecord is the largest record that crypto/tls accepts, plus the spare room that it asks for.
const maxRecord = 5 + 16384 + 2048 + bytes.MinRead

var recordBuffers = sync.Pool{New: func() any { return new([maxRecord]byte) }}

// recordBuffer controls the record buffer of one tls.Conn. Its zero value does nothing.
type recordBuffer struct {
	raw   *bytes.Buffer // an incomplete record
	plain *bytes.Reader // unread plaintext, which crypto/tls leaves in the memory of raw
	lent  *[maxRecord]byte
}

func recordBufferOf(c *tls.Conn) recordBuffer {
	raw, plain := fieldOf[bytes.Buffer](c, "rawInput"), fieldOf[bytes.Reader](c, "input")
	if raw == nil || plain == nil {
		return recordBuffer{}
	}
	return recordBuffer{raw: raw, plain: plain}
}

// fieldOf returns the address of a field, or nil if c has none with that name and type.
func fieldOf[T any](c *tls.Conn, name string) *T {
	field := reflect.ValueOf(c).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(field.Addr().UnsafePointer())
}

// lend provides a buffer for the next reads.
func (b *recordBuffer) lend() {
	if b.lent == nil && b.raw != nil && b.raw.Len() == 0 {
		b.lent = recordBuffers.Get().(*[maxRecord]byte)
		*b.raw = *bytes.NewBuffer(b.lent[:0])
	}
}

// reclaim takes the buffer away, unless it holds an incomplete record or much plaintext. A little plaintext moves to
// a buffer of its own size, because thousands of throttled clients may be waiting with some.
func (b *recordBuffer) reclaim() (kept int, ok bool) {
	if b.raw == nil || b.raw.Len() > 0 || b.plain.Len() > maxRecord/2 {
		return 0, false
	}
	unread := make([]byte, b.plain.Len())
	_, _ = b.plain.Read(unread) // it fails only if nothing is unread
	b.plain.Reset(unread)
	*b.raw = bytes.Buffer{}
	if b.lent != nil {
		recordBuffers.Put(b.lent)
		b.lent = nil
	}
	return len(unread), true
}
