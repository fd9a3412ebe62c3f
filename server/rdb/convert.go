package rdb

import (
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// Converter makes payloads of a file's values that servers read which know nothing newer than
// the kind of value. It has a store of its own, where each value is for a moment.
type Converter struct {
	ks *store.Keyspace
	db *store.DB
}

// NewConverter returns a converter, to be closed.
func NewConverter() (*Converter, error) {
	ks, err := store.Open(store.Options{Stripes: 1, Databases: 1})
	if err != nil {
		return nil, err
	}
	return &Converter{ks: ks, db: ks.View()}, nil
}

// Close frees what the converter holds.
func (c *Converter) Close() { c.ks.Close() }

// converted are the limits of packed collections while they are converted.
var converted = value.Limits{Entries: 128, Bytes: 64, Ints: 512, Node: 8 << 10}

// PayloadOf appends the payload of the value that read passes to a sink. It returns ErrEmpty if there is none.
func (c *Converter) PayloadOf(dst, key []byte, read func(Sink) error) ([]byte, error) {
	c.db.Begin(0, false) // nothing expires
	defer c.ks.Maintain(maintained)
	l := Loader{DB: c.db, Key: key, Packing: Packing{Hash: &converted, Set: &converted, ZSet: &converted, List: &converted}}
	c.db.LockKey(key)
	defer c.db.Unlock()
	if err := l.End(read(&l)); err != nil {
		return dst, err
	}
	defer c.db.Delete(key)
	v, _ := c.db.Peek(key)
	if v.Kind() == store.String {
		return AppendText(dst, v.Bytes()), nil
	}
	it, _, _ := c.db.ReadItem(key)
	return AppendPayload(dst, v.Kind(), it), nil
}

// maintained is how much of what large values have left is freed behind each.
const maintained = 64

// Portable reports whether a value of this type is a single string in a file, in a form that
// Redis 7.0 and all later servers read. Such a value needs no conversion.
func (t Type) Portable() bool {
	return t == typeString || t == typeIntSet || t == typeHashPack || t == typeZSetPack
}

// HasFieldExpiry reports whether t is a hash whose fields can have expiry times.
func (t Type) HasFieldExpiry() bool {
	return t == typeHashFields || t == typeHashFieldsLP || t == typeValkeyFields
}
