package rdb

import (
	"cmp"
	"errors"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// Packing are the limits up to which collections stay packed.
type Packing struct {
	Hash, Set, ZSet, List *value.Limits
	Stream                *value.StreamLimits // nil: Redis's
}

// redisStream are Redis's limits of a node of a stream.
var redisStream = value.StreamLimits{Entries: 100, Bytes: 4096}

// Loader is the sink that makes keys of a store, one after the other. What a key held
// before is replaced. The stripe must be locked until the value is read; Load does it itself.
type Loader struct {
	DB       *store.DB
	Key      []byte
	ExpireAt int64 // ms, 0 never
	Packing  Packing
	Lease    []byte // of the read-through family: before a string

	locks  bool // Load locks the stripe
	locked bool
	kind   Kind
	item   *store.Item // nil: a string
	list   value.ListBuilder
	set    value.Set
	zset   value.ZSet
	hash   value.Hash
	log    streamLoader
	filter value.Bloom

	detached store.Detached // holds item while Load has unlocked the stripe
}

var errFlushed = errors.New("the keyspace was flushed during the load")

// Load creates the key of the entry that r.Next returned. It locks the key's stripe only while it
// stores buffered input, and never while it reads from r's source. The key is invisible until it is complete.
func (l *Loader) Load(r *Reader, e *Entry) error {
	l.Key, l.ExpireAt, l.Lease, l.locks = e.Key, e.ExpireAt, e.Lease, true
	l.DB.SetLoading(true)
	r.in.loader = l
	defer func() {
		r.in.loader = nil
		l.DB.SetLoading(false)
		l.unlock()
	}()
	return l.End(r.Value(l))
}

// lock locks the stripe during Load, and reattaches an incomplete collection.
func (l *Loader) lock() error {
	if !l.locks || l.locked {
		return nil
	}
	l.DB.LockKey(l.Key)
	l.locked = true
	switch {
	case l.item == nil:
	case !l.DB.Attach(l.Key, l.item, &l.detached):
		l.item, l.list = nil, value.ListBuilder{}
		return errFlushed
	case l.kind == Bloom:
		l.filter = value.OpenBloom(l.item) // it points into memory that may have moved
	}
	return nil
}

// unlock detaches an incomplete collection and unlocks the stripe.
func (l *Loader) unlock() {
	if !l.locked {
		return
	}
	if l.item != nil {
		l.DB.Detach(l.Key, l.item, &l.detached)
	}
	l.DB.Unlock()
	l.locked = false
}

// Begin makes an empty collection.
func (l *Loader) Begin(kind Kind, _ int) error {
	if err := l.lock(); err != nil {
		return err
	}
	l.kind = kind
	switch kind {
	case List:
		l.item = l.DB.Create(l.Key, store.List, store.ListPack, value.EmptyPacked)
		l.list.Begin(l.item, l.Packing.List)
	case Set:
		l.item = l.DB.Create(l.Key, store.Set, store.IntSet, 0)
		l.set = value.NewSet(l.item, l.Packing.Set)
	case ZSet:
		l.item = l.DB.Create(l.Key, store.ZSet, store.ListPack, value.EmptyPacked)
		l.zset = value.NewZSet(l.item, l.Packing.ZSet)
	case JSON: // made with its text
	case Bloom: // made with its head
	case Hash:
		l.item = l.DB.Create(l.Key, store.Hash, store.ListPack, value.EmptyPacked)
		l.hash = value.NewHash(l.item, l.Packing.Hash)
	default:
		l.item = l.DB.Create(l.Key, store.Stream, store.StreamTree, value.StreamSize)
		l.log = streamLoader{s: value.NewStream(l.item, cmp.Or(l.Packing.Stream, &redisStream))}
	}
	return nil
}

// String stores a string.
func (l *Loader) String(v []byte) error {
	if err := l.lock(); err != nil {
		return err
	}
	if l.Lease != nil {
		l.DB.RestoreLeased(l.Key, append(l.Lease, v...))
		return nil
	}
	l.DB.SetString(l.Key, v, l.ExpireAt)
	return nil
}

// Element adds to a list, a set or a Bloom filter, or makes a document.
func (l *Loader) Element(v []byte) error {
	if err := l.lock(); err != nil {
		return err
	}
	switch l.kind {
	case List:
		l.list.Add(v)
	case JSON:
		return l.json(v)
	case Bloom:
		return l.bloom(v)
	default:
		l.set.Add(v)
	}
	return nil
}

// Field adds to a hash, unless the field has expired.
func (l *Loader) Field(name, v []byte, expireAt int64) error {
	if err := l.lock(); err != nil {
		return err
	}
	if expireAt == 0 || expireAt > l.DB.ExpiryCutoff() {
		l.hash.Set(name, v, expireAt)
	}
	return nil
}

// Member adds to a sorted set.
func (l *Loader) Member(m []byte, score float64) error {
	if err := l.lock(); err != nil {
		return err
	}
	l.zset.Set(m, score)
	return nil
}

// Stream adds a part of a stream.
func (l *Loader) Stream(part any) error {
	if err := l.lock(); err != nil {
		return err
	}
	return l.log.add(part)
}

// End finishes the key after its value was read with the given result, which it
// returns: a value that was cut off is taken away again.
func (l *Loader) End(err error) error {
	if l.item != nil {
		err = cmp.Or(l.lock(), err)
	}
	l.list.Flush()
	switch {
	case l.item == nil:
		return err
	case err != nil || l.kind == Hash && l.hash.Len() == 0:
		l.DB.Delete(l.Key)
	default:
		l.item.Remind(l.fieldsEnd())
		if l.ExpireAt != 0 {
			l.DB.Expire(l.Key, l.ExpireAt)
		}
	}
	l.item = nil
	return err
}

// fieldsEnd is when the first field of a hash expires; 0 never.
func (l *Loader) fieldsEnd() int64 {
	if l.kind != Hash {
		return 0
	}
	return l.hash.NextExpiry()
}
