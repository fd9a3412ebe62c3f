package advisor

import "math"

// cause is the reason for a miss.
type cause uint8

const (
	neverStored cause = iota
	expired
	evicted
	invalidated
	numCauses
)

// key is the state of a sampled key in the real cache. Times are in ms.
type key struct {
	hash    uint64 // see identify; 0 in a free record
	changed int64  // time of the last miss or write
	expire  int64
	ttl     uint32 // of the last write; 0 if it is unknown or does not fit
	lacking uint32 // a bit for each simulation that lacked the key when it last changed
	size    uint32
	used    uint32 // model.uses at the last access

	partition int16
	db        uint16
	fate      cause // of the next miss, unless the key expires first
	previous  cause // of a miss just before the last write
	refills   uint8 // writes that are expected in response to misses
	last      change
}

// change is the last event that set key.changed.
type change uint8

const (
	unchanged change = iota
	missed
	refilled
	written
)

// identify combines a key's hash and database. It keeps the low bits, which decide the sampling.
func identify(hash uint64, db int32) uint64 { return max(hash^uint64(db)<<32, 1) }

// mix returns a hash whose bits are all uniform, unlike those of a sampled hash.
func mix(hash uint64) uint64 {
	hash = (hash ^ hash>>32) * 0x9e3779b97f4a7c15
	return hash ^ hash>>29
}

// cause returns the reason for a miss at the given time. An evicted key that would have expired
// by then counts as expired, because more memory would not have kept it.
func (k *key) cause(now int64) cause {
	if k.fate == evicted && k.expire != 0 && k.expire <= now {
		return expired
	}
	return k.fate
}

// keyTable numbers the sampled keys, and remembers the fate of keys that no simulation holds any longer.
type keyTable struct {
	ids  map[uint64]uint16
	list []key
	free []uint16

	retired []retiredKey // direct-mapped by hash; nil until a key is retired
}

type retiredKey struct {
	expire uint32 // Unix seconds
	tag    uint16
	db     uint8
	fate   cause
}

// retiredPerKey is the size of keyTable.retired relative to the table.
const retiredPerKey = 3

func (t *keyTable) retiredAt(hash uint64) (r *retiredKey, tag uint16) {
	hash = mix(hash)
	return &t.retired[hash>>16%uint64(len(t.retired))], uint16(hash)
}

func (t *keyTable) add(k key) (id uint16) {
	if t.retired != nil {
		if r, tag := t.retiredAt(k.hash); r.tag == tag {
			k.fate, k.expire = r.fate, 1000*int64(r.expire)
		}
	}
	if n := len(t.free); n > 0 {
		id, t.free = t.free[n-1], t.free[:n-1]
		t.list[id] = k
	} else {
		id, t.list = uint16(len(t.list)), append(t.list, k)
	}
	t.ids[k.hash] = id
	return id
}

func (t *keyTable) remove(id uint16) {
	delete(t.ids, t.list[id].hash)
	t.list[id], t.free = key{}, append(t.free, id)
}

// retire removes a key, but remembers its fate.
func (t *keyTable) retire(id uint16) {
	if k := &t.list[id]; k.fate != neverStored {
		if t.retired == nil {
			t.retired = make([]retiredKey, retiredPerKey*len(t.list))
		}
		r, tag := t.retiredAt(k.hash)
		*r = retiredKey{expire: uint32(min(k.expire/1000, math.MaxUint32)), tag: tag, db: uint8(k.db), fate: k.fate}
	}
	t.remove(id)
}

// flushRetired marks the retired keys of a database as invalidated, or those of all databases if db is -1.
func (t *keyTable) flushRetired(db int32) {
	for i := range t.retired {
		if r := &t.retired[i]; r.fate == evicted && (db < 0 || r.db == uint8(db)) {
			r.fate = invalidated
		}
	}
}

// all yields the keys. The loop may remove them.
func (t *keyTable) all(yield func(uint16, *key) bool) {
	for id := range t.list {
		if k := &t.list[id]; k.hash != 0 && !yield(uint16(id), k) {
			return
		}
	}
}

func (t *keyTable) bytes() int {
	const record, mapEntry = 48, 36
	return record*cap(t.list) + mapEntry*len(t.list) + 2*cap(t.free) + 8*len(t.retired)
}
