package client

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strconv"
	"time"
)

// entry is a value with its policy, as scripted stores it behind the fill's id
// and its time:
//
//	byte     version, 1
//	byte     flags: 1 negative
//	uvarint  ms for which it is fresh (0: for good)
//	uvarint  ms of the stale window, of the window for errors, of the load
//	uvarint  beta in hundredths
//	uvarint  stamp: the tags' clock before the load
//	uvarint  number of tags, then each: uvarint length, bytes
//	         the value
type entry struct {
	fillID   string
	filled   time.Time
	negative bool
	fresh    time.Duration
	stale    time.Duration
	ifError  time.Duration
	took     time.Duration
	beta     float64
	stamp    uint64
	tags     []string
	value    []byte
	bad      bool // a tag was invalidated since
}

const (
	entryVersion = 1
	flagNegative = 1
	idLen        = 16
	timeLen      = 13
	maxTags      = 64
)

// newEntry draws the jitter.
func newEntry(f *fill, stamp uint64) *entry {
	e := &entry{
		negative: f.negative, fresh: f.ttl, stale: f.stale, ifError: f.ifError,
		took: f.took, beta: f.beta, stamp: stamp, tags: f.tags, value: f.value,
	}
	if f.jitter > 0 && f.ttl > 0 {
		e.fresh = max(time.Millisecond, time.Duration(float64(f.ttl)*(1-f.jitter*rand.Float64())))
	}
	return e
}

func (e *entry) append(b []byte) []byte {
	flags := byte(0)
	if e.negative {
		flags = flagNegative
	}
	b = append(b, entryVersion, flags)
	for _, d := range [...]time.Duration{e.fresh, e.stale, e.ifError, e.took} {
		b = appendMillis(b, d)
	}
	b = binary.AppendUvarint(b, uint64(math.Round(e.beta*100)))
	b = binary.AppendUvarint(b, e.stamp)
	b = binary.AppendUvarint(b, uint64(len(e.tags)))
	for _, t := range e.tags {
		b = binary.AppendUvarint(b, uint64(len(t)))
		b = append(b, t...)
	}
	return append(b, e.value...)
}

func parseStored(v Value) (*entry, error) {
	b, err := v.Bytes()
	if err != nil {
		return nil, err
	}
	return parseEntry(b)
}

func parseEntry(b []byte) (*entry, error) {
	if len(b) < idLen+timeLen+2 {
		return nil, errEntry("too short")
	}
	at, err := strconv.ParseInt(string(b[idLen:idLen+timeLen]), 10, 64)
	if err != nil {
		return nil, errEntry("invalid timestamp")
	}
	e := &entry{fillID: string(b[:idLen]), filled: time.UnixMilli(at)}
	r := reader{b: b[idLen+timeLen+2:]}
	if version := b[idLen+timeLen]; version != entryVersion {
		return nil, errEntry("unsupported version " + strconv.Itoa(int(version)))
	}
	e.negative = b[idLen+timeLen+1]&flagNegative != 0
	e.fresh, e.stale, e.ifError, e.took = r.millis(), r.millis(), r.millis(), r.millis()
	e.beta = float64(r.uvarint()) / 100
	e.stamp = r.uvarint()
	n := r.uvarint()
	if n > maxTags {
		return nil, errEntry("too many tags")
	}
	for range n {
		e.tags = append(e.tags, string(r.bytes(r.uvarint())))
	}
	if r.bad {
		return nil, errEntry("truncated")
	}
	e.value = r.b
	return e, nil
}

func errEntry(what string) error {
	return failuref(ErrCodec, nil, "cannot decode the cached entry: %s", what)
}

// id names the fill; "" when there is none.
func (e *entry) id() string {
	if e == nil {
		return ""
	}
	return e.fillID
}

// answer is what e is at a time: hit or negative while it is fresh and no early
// refresh is due; refresh while it may be served stale; else load.
func (e *entry) answer(now time.Time) answer {
	if e == nil || e.bad {
		return answer{state: isLoad, age: -1, known: true}
	}
	a := answer{value: e.value, age: max(0, now.Sub(e.filled)), left: -1, known: true}
	for _, t := range e.tags {
		a.tags = append(a.tags, tagHash(t))
	}
	if e.fresh > 0 {
		a.left = e.fresh - a.age
	}
	switch {
	case e.negative && (e.fresh == 0 || a.left > 0):
		a.state, a.value = isNegative, nil
	case e.negative:
		a.state, a.value = isLoad, nil
	case e.fresh == 0:
		a.state = isHit
	case a.left > 0 && early(e.took, e.beta, a.left):
		a.state = isRefresh
	case a.left > 0:
		a.state = isHit
	case a.left+e.stale > 0:
		a.state, a.left = isRefresh, a.left+e.stale
	case a.left+e.ifError > 0:
		a.state = isLoad
	default:
		a.state, a.value = isLoad, nil
	}
	return a
}

// reader takes numbers off the front of b; bad: b was too short.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) uvarint() uint64 {
	n, used := binary.Uvarint(r.b)
	if used <= 0 {
		r.bad, r.b = true, nil
		return 0
	}
	r.b = r.b[used:]
	return n
}

// maxSpan keeps hostile lengths of time from overflowing: a thousand years.
const maxSpan = 1000 * 365 * 24 * 3600 * 1000

func (r *reader) millis() time.Duration {
	return time.Duration(min(r.uvarint(), maxSpan/4)) * time.Millisecond
}

func (r *reader) bytes(n uint64) []byte {
	if n > uint64(len(r.b)) {
		r.bad, r.b = true, nil
		return nil
	}
	got := r.b[:n]
	r.b = r.b[n:]
	return got
}
