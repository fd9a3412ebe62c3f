package rdb

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// Capture reads the value of the entry that Next returned, whose length a file does not declare.
// A value of at most limit bytes is returned as a payload that uses the memory of buf. A longer
// value is passed to long instead, and the payload has no Body. Capture buffers at most limit bytes.
func (r *Reader) Capture(buf []byte, limit int, long Sink) (Payload, error) {
	c := &r.capture
	if c.pass == nil {
		c.pass = c.next
	}
	*c = capture{gate: c.gate, r: r, body: append(buf[:0], r.entry.Type.number()), long: long}
	defer func() { c.body, c.long = nil, nil }()
	r.in.tee, r.in.teeEnd = &c.body, r.in.read+int64(limit)
	err := r.Value(c)
	if err == nil {
		_, err = c.next() // the last bytes may have exceeded the limit
	}
	r.in.tee = nil
	if err != nil || c.passing {
		return Payload{}, err
	}
	return Payload{Body: c.body, version: max(r.in.version, 6), templates: r.in.templates}, nil
}

// capture is the sink of Capture. It only counts its calls until the limit is exceeded. It then
// parses the buffered bytes again, to repeat these calls for the real sink.
type capture struct {
	gate
	r       *Reader
	body    []byte
	long    Sink
	calls   int
	passing bool
}

func (c *capture) next() (Sink, error) {
	switch {
	case c.passing:
		return c.long, nil
	case c.r.in.read <= c.r.in.teeEnd:
		c.calls++
		return nowhere{}, nil
	}
	c.passing = true
	return c.long, c.repeat()
}

// errCaptured ends the buffered part of a value.
var errCaptured = errors.New("end of the captured bytes")

type endOfCapture struct{}

func (endOfCapture) Read([]byte) (int, error) { return 0, errCaptured }

func (c *capture) repeat() error {
	buffered := io.MultiReader(bytes.NewReader(c.body[1:]), endOfCapture{})
	in := input{r: bufio.NewReader(buffered), limit: c.r.in.limit, version: c.r.in.version, templates: c.r.in.templates}
	err := in.value(c.r.entry.Type, gate{func() (Sink, error) {
		if c.calls == 0 {
			return nowhere{}, nil
		}
		c.calls--
		return c.long, nil
	}})
	if errors.Is(err, errCaptured) {
		return nil
	}
	return err
}

// gate is a sink that asks pass where each call goes.
type gate struct{ pass func() (Sink, error) }

// Begin implements Sink.
func (g gate) Begin(kind Kind, n int) error {
	to, err := g.pass()
	if err != nil {
		return err
	}
	return to.Begin(kind, n)
}

// String implements Sink.
func (g gate) String(v []byte) error {
	to, err := g.pass()
	if err != nil {
		return err
	}
	return to.String(v)
}

// Element implements Sink.
func (g gate) Element(v []byte) error {
	to, err := g.pass()
	if err != nil {
		return err
	}
	return to.Element(v)
}

// Field implements Sink.
func (g gate) Field(name, v []byte, expireAt int64) error {
	to, err := g.pass()
	if err != nil {
		return err
	}
	return to.Field(name, v, expireAt)
}

// Member implements Sink.
func (g gate) Member(m []byte, score float64) error {
	to, err := g.pass()
	if err != nil {
		return err
	}
	return to.Member(m, score)
}

// Stream implements Sink.
func (g gate) Stream(part any) error {
	to, err := g.pass()
	if err != nil {
		return err
	}
	return to.Stream(part)
}
