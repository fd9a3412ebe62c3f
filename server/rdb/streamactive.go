package rdb

import (
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// Streams are written in the format of Redis 7.0, which lacks the active times of consumers. A file has them in
// fields before the stream's key, which other readers ignore:
//
//	AUX cached-active  a varint for each consumer, in the order of the value
const auxActive = "cached-active"

// activePerField keeps each field below any reader's limit on the length of a string.
const activePerField = 1024

// activeTimes writes the fields for a stream. It writes nothing if each consumer's active time equals its seen
// time, which readers assume.
func (w *Writer) activeTimes(r *store.Record) {
	if r.Kind != store.Stream {
		return
	}
	var times []int64
	needed := false
	s := value.OpenStream(r, nil)
	for g := range s.EachGroup {
		for c := range g.EachConsumer {
			times, needed = append(times, c.Active), needed || c.Active != c.Seen
		}
	}
	if !needed {
		return
	}
	for chunk := range slices.Chunk(times, activePerField) {
		var text []byte
		for _, ms := range chunk {
			text = binary.AppendVarint(text, ms)
		}
		w.a.byte(opAux) // not w.Aux, which may write to the file while the stream is locked
		w.a.string([]byte(auxActive))
		w.a.string(text)
	}
}

// activeTimes reads one field.
func (r *Reader) activeTimes(text []byte) {
	for len(text) > 0 {
		ms, n := binary.Varint(text)
		if n <= 0 {
			r.in.fail(ErrFormat)
			return
		}
		r.in.active, text = append(r.in.active, ms), text[n:]
	}
}

// AppendNodePayload is like AppendPayload, for a payload that only cached reads. It writes a stream in the format
// of Redis 7.2, which has the active times, but with the version of Redis 7.0. Redis never writes that combination.
func AppendNodePayload(b []byte, kind store.Kind, it value.Item) []byte {
	if kind != store.Stream {
		return AppendPayload(b, kind, it)
	}
	a := Appender{Buf: append(b, byte(typeStream3))}
	a.collection(kind, typeStream3, it)
	return Seal(a.Buf, Version)
}

// ForRedis converts a stream from AppendNodePayload to the format of AppendPayload. It returns false for any
// other payload.
func ForRedis(payload []byte) (converted []byte, ok bool) {
	if len(payload) <= footerLength || Type(payload[0]) != typeStream3 || versionOf(payload) != Version {
		return nil, false
	}
	body := payload[1 : len(payload)-footerLength]
	in := input{rest: body, limit: len(body), version: Version}
	s := activeRemover{in: &in, rest: body, out: []byte{byte(typeStream2)}}
	if in.value(typeStream3, &s) != nil {
		return nil, false
	}
	return Seal(append(s.out, s.rest...), Version), true
}

// activeRemover is a sink that copies a stream without its active times.
type activeRemover struct {
	nowhere
	in        *input
	rest, out []byte
}

// Stream implements Sink. The last 8 bytes that were read for a consumer are its active time.
func (s *activeRemover) Stream(part any) error {
	if _, ok := part.(StreamConsumer); ok {
		read := len(s.rest) - len(s.in.rest)
		s.out, s.rest = append(s.out, s.rest[:read-8]...), s.rest[read:]
	}
	return nil
}
