package rdb

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
)

// Filter copies a snapshot that a Writer wrote, with only the keys of the databases that keep accepts, and no functions.
// It copies values as they are encoded, and does not hold a collection in memory.
func Filter(dst io.Writer, src io.Reader, keep func(db int) bool) error {
	r, err := NewReader(src, Limits{})
	if err != nil {
		return err
	}
	f := &filter{r: r, w: NewWriter(dst, Options{Checksum: true}), keep: keep}
	for r.in.err == nil && f.w.err == nil {
		f.step()
	}
	if r.in.err != io.EOF && f.w.err == nil {
		return r.in.err
	}
	return f.w.Close()
}

type filter struct {
	r    *Reader
	w    *Writer
	keep func(db int) bool
	raw  []byte // read but not written yet; between steps, the fields that belong to the next key
}

// step handles one opcode.
func (f *filter) step() {
	in, start := &f.r.in, len(f.raw)
	in.tee, in.teeEnd = &f.raw, math.MaxInt64
	switch op := in.byte(); {
	case in.err != nil:
	case op == opEOF:
		f.r.finish() //nolint:errcheck // the result is in in.err
	case op < opNoEvict:
		f.key(op)
	case op == opAux:
		f.aux(start)
	default:
		if isFunction := f.r.operation(op); isFunction || op == opSelect || op == opResize {
			f.raw = f.raw[:start]
		}
	}
}

// write moves raw[from:] to the output.
func (f *filter) write(from int) {
	f.w.a.Buf, f.raw = append(f.w.a.Buf, f.raw[from:]...), f.raw[:from]
	f.w.settle()
}

func (f *filter) aux(start int) {
	name, text := f.r.in.string(nil), f.r.in.string(nil)
	wanted := true
	switch string(name) {
	case auxLease, auxActive:
		return
	case auxHidden, auxMark:
		db, _ := binary.Uvarint(text)
		wanted = f.keep(int(db))
	case auxStage, auxAges: // only a node's own snapshots need them
		wanted = false
	}
	if wanted {
		f.write(start)
	}
	f.raw = f.raw[:start]
}

func (f *filter) key(op byte) {
	r := f.r
	if _, err := r.key(typeIn(r.in.version, op)); err != nil {
		return
	}
	if !f.keep(r.db) {
		r.in.tee, f.raw = nil, f.raw[:0]
		r.in.give(r.Skip())
		return
	}
	f.w.Select(r.db)
	if err := r.Value(gate{func() (Sink, error) { f.write(0); return nowhere{}, nil }}); !errors.Is(err, ErrEmpty) {
		r.in.give(err)
	}
	f.write(0)
}
