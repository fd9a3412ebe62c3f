package rdb

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
)

// Writer writes one file.
type Writer struct {
	a       Appender
	w       io.Writer
	sums    bool
	crc     uint64
	db      int
	bytes   int64
	err     error
	plain   bool
	created uint32 // of the next key; 0: none is written
	stamps  bool

	flushAt int
}

// ErrNewer is of a value that Redis 7.2 cannot hold.
var ErrNewer = errors.New("the Redis 7.2 format cannot hold JSON values, Bloom filters or TTLs on hash fields")

// Options are how a file is written.
type Options struct {
	Compress bool // rdbcompression
	Checksum bool // rdbchecksum
	Plain    bool // what Redis 7.2 does not know is a fault
	Created  bool // the idle time of a key holds its store.Record.Created, which only a partition's snapshot needs
	FlushAt  int  // bytes that are buffered before a write; 0 means 64 KiB
}

// flushAt is how much is gathered before it is written.
const flushAt = 64 << 10

// NewWriter writes the header of a file.
func NewWriter(w io.Writer, o Options) *Writer {
	wr := &Writer{w: w, sums: o.Checksum, db: -1, plain: o.Plain, stamps: o.Created, flushAt: cmp.Or(o.FlushAt, flushAt)}
	if o.Compress {
		wr.a.Compress()
	}
	wr.a.Buf = fmt.Appendf(nil, "REDIS%04d", Version)
	return wr
}

// Aux notes something about the file.
func (w *Writer) Aux(name, text string) {
	w.a.byte(opAux)
	w.a.string([]byte(name))
	w.a.string([]byte(text))
	w.settle()
}

// AuxInt notes a number.
func (w *Writer) AuxInt(name string, n int64) { w.Aux(name, strconv.FormatInt(n, 10)) }

// Function writes the code of a library of functions.
func (w *Writer) Function(code []byte) {
	w.a.byte(opFunction)
	w.a.string(code)
	w.settle()
}

// Select says which database the next keys are in, and how many it holds, for the
// reader to prepare, if it was not said before.
func (w *Writer) Select(db int) {
	if db == w.db {
		return
	}
	w.db = db
	w.a.byte(opSelect)
	w.a.length(uint64(db))
}

// key writes what stands before a value.
func (w *Writer) key(db int, t Type, key []byte, expireAt int64) {
	if w.plain && t > typeStream3 && w.err == nil {
		w.err = ErrNewer
	}
	w.Select(db)
	if expireAt != 0 {
		w.a.byte(opExpireMs)
		w.a.Buf = binary.LittleEndian.AppendUint64(w.a.Buf, uint64(expireAt))
	}
	if w.created != 0 {
		w.a.byte(opIdle)
		w.a.length(uint64(w.created))
	}
	w.a.byte(t.number())
	w.a.string(key)
}

// settle writes what is gathered when it is enough.
func (w *Writer) settle() {
	if len(w.a.Buf) >= w.flushAt {
		w.flush()
	}
}

func (w *Writer) flush() {
	w.emit(w.a.Buf)
	w.a.Buf = w.a.Buf[:0]
	if cap(w.a.Buf) > 16*flushAt {
		w.a.Buf = nil
	}
}

// SwapBuffers flushes two writers and exchanges their buffers and compressors. Files that are
// written in turns thus need the memory of only one writer.
func (w *Writer) SwapBuffers(other *Writer) {
	w.flush()
	other.flush()
	w.a, other.a = other.a, w.a
}

func (w *Writer) emit(b []byte) {
	if w.err != nil {
		return
	}
	if w.sums {
		w.crc = update(w.crc, b)
	}
	w.bytes += int64(len(b))
	_, w.err = w.w.Write(b)
}

// Err is the first fault of writing.
func (w *Writer) Err() error { return w.err }

// Bytes is how many bytes were written.
func (w *Writer) Bytes() int64 { return w.bytes }

// Close ends the file with its checksum.
func (w *Writer) Close() error {
	w.a.byte(opEOF)
	w.flush()
	w.sums = false
	w.emit(binary.LittleEndian.AppendUint64(nil, w.crc))
	return w.err
}
