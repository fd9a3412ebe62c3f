package rdb

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// Digest sums up keys so that two keyspaces with the same content have the same sum,
// however their values lie in memory and in whatever order they are walked. What has
// expired by Now does not count, nor what nobody is to see any more.
type Digest struct {
	Now  int64 // ms; see store.Past
	Keys uint64
	Sum  uint64

	a   Appender // scratch
	one xxhash.Digest
}

// Add takes in one key of a snapshot.
func (d *Digest) Add(r *store.Record) { d.add(r, r.DB, r.Key, r.ExpireAt) }

// AddValue takes in a value, whatever the name of its key and the time when it expires.
func (d *Digest) AddValue(r *store.Record) { d.add(r, 0, nil, min(r.ExpireAt, 1)) }

func (d *Digest) add(r *store.Record, db int, key []byte, expireAt int64) {
	leased, dead := r.Leased()
	if r.ExpireAt != 0 && r.ExpireAt <= d.Now || dead {
		return
	}
	d.a.Buf = append(d.a.Buf[:0], byte(r.Kind), byte(db))
	d.a.millis(expireAt)
	d.a.Buf = binary.AppendUvarint(d.a.Buf, uint64(len(key)))
	d.a.Buf = append(d.a.Buf, key...)
	d.one.Reset()
	d.one.Write(d.a.Buf)
	there := true
	switch {
	case leased:
		d.one.Write([]byte{1})
		d.one.Write(r.Payload())
	case r.Kind == store.String:
		d.text(r)
	case r.Kind == store.Set, r.Kind == store.Hash:
		there = d.unordered(r)
	default:
		d.ordered(r)
	}
	if there {
		d.Keys++
		d.Sum += d.one.Sum64()
	}
}

func (d *Digest) text(r *store.Record) {
	if n, isInt := r.Int(); isInt {
		d.a.Buf = d.a.Buf[:0]
		d.a.digits(n)
		d.one.Write(d.a.Buf)
		return
	}
	d.a.Buf = d.a.Buf[:0]
	if text := r.Payload(); len(text) > packMost {
		d.one.Write(text)
	} else {
		d.a.string(text)
		d.one.Write(d.a.Buf)
	}
}

// view runs a step of reading a value, under its lock if there is one.
// It returns false if the snapshot has been aborted.
func view(r *store.Record, step func()) (ran bool) {
	if r.InSteps() {
		return r.View(step)
	}
	step()
	return true
}

// ordered takes in a value whose written form is the same wherever it lies.
func (d *Digest) ordered(r *store.Record) {
	w := walk{kind: r.Kind, it: r}
	d.a.Buf = d.a.Buf[:0]
	view(r, func() {
		w.t = typeOf(r.Kind, r)
		w.begin(&d.a)
	})
	for more := true; more; {
		more = false // if the snapshot has been aborted
		view(r, func() { more = w.step(&d.a, stepElems, stepBytes) })
		d.one.Write(d.a.Buf)
		d.a.Buf = d.a.Buf[:0]
	}
}

// unordered takes in a set or a hash; false: all fields of it have expired.
func (d *Digest) unordered(r *store.Record) bool {
	var sum, n uint64
	cursor, left := uint64(0), 0
	view(r, func() { left = SizeOf(r.Kind, r) })
	for left > 0 {
		ran := view(r, func() {
			if r.Kind == store.Set {
				s := value.OpenSet(r, nil)
				cursor = s.Scan(cursor, stepElems, func(m []byte) {
					left--
					n++
					sum += xxhash.Sum64(m)
				})
				return
			}
			h := value.OpenHash(r, nil)
			cursor = h.Scan(cursor, stepElems, func(f value.Field) {
				left--
				if !f.Expired(d.Now) {
					n++
					sum += d.field(f)
				}
			})
		})
		if cursor == 0 || !ran {
			break
		}
	}
	d.a.Buf = binary.LittleEndian.AppendUint64(d.a.Buf[:0], sum)
	d.a.Buf = binary.LittleEndian.AppendUint64(d.a.Buf, n)
	d.one.Write(d.a.Buf)
	return n > 0
}

func (d *Digest) field(f value.Field) uint64 {
	d.a.Buf = d.a.Buf[:0]
	d.a.millis(f.ExpireAt)
	d.a.Buf = binary.AppendUvarint(d.a.Buf, uint64(len(f.Name)))
	d.a.Buf = append(append(d.a.Buf, f.Name...), f.Value...)
	return xxhash.Sum64(d.a.Buf)
}
