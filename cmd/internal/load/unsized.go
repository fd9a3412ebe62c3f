package load

import (
	"bytes"
	"context"
	"strconv"

	"github.com/cachedserver/cached/server/rdb"
)

// unsizedValue is the sink for a value of unknown length. It records the value until the value
// turns out to be long, and from then on sends it in parts.
type unsizedValue struct {
	ctx   context.Context
	kind  rdb.Kind
	calls []func(rdb.Sink) error // not yet passed to parts
	bytes int                    // memory that calls hold
	long  bool
	parts longValue
	err   error // first error of parts; the rest of the value is dropped, so that the input stays readable
}

const (
	recordedBytes = 4 << 20
	callBytes     = 64 // approximate memory of one recorded call
)

func (v *unsizedValue) record(size int, call func(rdb.Sink) error) error {
	v.calls, v.bytes = append(v.calls, call), v.bytes+size+callBytes
	// No command adds a part to a Bloom filter.
	if v.bytes < recordedBytes || v.kind == rdb.Bloom {
		return nil
	}
	v.send()
	return context.Cause(v.ctx)
}

func (v *unsizedValue) replay(to rdb.Sink) error {
	for _, call := range v.calls {
		if err := call(to); err != nil {
			return err
		}
	}
	return nil
}

func (v *unsizedValue) send() {
	if v.err == nil {
		v.err = v.replay(&v.parts)
	}
	v.calls, v.bytes, v.long = nil, 0, true
}

// finish sends the rest of the value in parts.
func (v *unsizedValue) finish(expireAt int64) error {
	if v.send(); v.err != nil {
		return v.err
	}
	if err := v.parts.end(); err != nil || expireAt == 0 {
		return err
	}
	return v.parts.do("PEXPIREAT", v.parts.key, strconv.FormatInt(expireAt, 10))
}

// Begin implements rdb.Sink.
func (v *unsizedValue) Begin(kind rdb.Kind, n int) error {
	v.kind = kind
	return v.record(0, func(s rdb.Sink) error { return s.Begin(kind, n) })
}

// String implements rdb.Sink.
func (v *unsizedValue) String(text []byte) error {
	if len(text) < recordedBytes { // a longer one is sent before this call returns
		text = bytes.Clone(text)
	}
	return v.record(len(text), func(s rdb.Sink) error { return s.String(text) })
}

// Element implements rdb.Sink.
func (v *unsizedValue) Element(e []byte) error {
	e = bytes.Clone(e)
	return v.record(len(e), func(s rdb.Sink) error { return s.Element(e) })
}

// Field implements rdb.Sink.
func (v *unsizedValue) Field(name, text []byte, expireAt int64) error {
	name, text = bytes.Clone(name), bytes.Clone(text)
	return v.record(len(name)+len(text), func(s rdb.Sink) error { return s.Field(name, text, expireAt) })
}

// Member implements rdb.Sink.
func (v *unsizedValue) Member(m []byte, score float64) error {
	m = bytes.Clone(m)
	return v.record(len(m), func(s rdb.Sink) error { return s.Member(m, score) })
}

// Stream implements rdb.Sink.
func (v *unsizedValue) Stream(part any) error {
	size := 0
	switch p := part.(type) {
	case rdb.StreamEntry:
		fields := make([][]byte, len(p.Fields))
		for i, f := range p.Fields {
			fields[i], size = bytes.Clone(f), size+len(f)+callBytes
		}
		p.Fields = fields
		part = p
	case rdb.StreamGroup:
		p.Name = bytes.Clone(p.Name)
		part = p
	case rdb.StreamConsumer:
		p.Name = bytes.Clone(p.Name)
		part = p
	}
	return v.record(size, func(s rdb.Sink) error { return s.Stream(part) })
}
