package sim

import (
	"cmp"
	"math"
	"slices"
	"strconv"
)

// traffic converts the accesses that a server saw into requests that suit a cache of any size.
//
// An application refills a key after a miss. A larger cache would not have seen that write, and a
// smaller one would have seen more of them. A miss and its refill therefore become a single read,
// which stores the value whenever it misses in the simulation.
type traffic struct {
	*builder
	scope   keyScope // of the current line
	history []keyHistory
	present map[keyScope][]uint32 // keys used since their scope was flushed
	name    []byte
}

// keyScope is a set of keys that can be flushed. In a flush, -1 stands for all.
type keyScope struct{ db, partition int }

type keyHistory struct {
	size, ttl uint32 // as last written; 0 if unknown
	expires   int64  // by the trace's clock
	read      int    // 1 + the index of the read that a write would refill, or 0
	listed    bool   // in traffic.present

	// The remaining fields are used only for MONITOR.
	stored     bool      // the key holds a string of this size
	rebuilding bool      // the last refill started with an empty collection
	refill     int       // like read, for a refill that further writes to the collection continue
	contents   *contents // of the current value, if it is a collection or has tags
}

// refillWindow is the longest time between a miss and its refill, in milliseconds.
const refillWindow = 5000

func newTraffic(b *builder) traffic {
	return traffic{builder: b, present: map[keyScope][]uint32{}}
}

// key returns the number of a key in the current database.
func (f *traffic) key(name []byte) uint32 {
	f.name = append(append(strconv.AppendInt(f.name[:0], int64(f.scope.db), 10), ':'), name...)
	key := f.number(f.name)
	if int(key) == len(f.history) {
		f.history = append(f.history, keyHistory{})
	}
	if h := &f.history[key]; !h.listed {
		h.listed, f.present[f.scope] = true, append(f.present[f.scope], key)
	}
	return key
}

func (f *traffic) emit(key uint32, op Op, write bool) {
	t, h := f.trace, &f.history[key]
	t.Keys, t.Sizes, t.TTLs = append(t.Keys, key), append(t.Sizes, h.size), append(t.TTLs, h.ttl)
	t.Ops, t.Writes, t.Times = append(t.Ops, op), append(t.Writes, write), append(t.Times, f.clock.now)
	h.read, h.refill = 0, 0
	if op == OpDelete {
		h.contents, h.stored, h.expires = nil, false, 0
	}
}

// read adds a read. If it may have missed, the next write can be its refill.
func (f *traffic) read(key uint32, op Op, mayHaveMissed bool) {
	if f.emit(key, op, false); mayHaveMissed {
		f.history[key].read = len(f.trace.Keys)
	}
}

// write adds a write, or merges it into the read that it refills.
func (f *traffic) write(key, size, ttl uint32) (merged bool) {
	t, h := f.trace, &f.history[key]
	h.size, h.ttl = size, ttl
	i := h.read - 1
	if i < 0 || f.clock.now-t.Times[i] > refillWindow {
		f.emit(key, OpDefault, true)
		return false
	}
	t.Ops[i], t.Sizes[i], t.TTLs[i], h.read = OpDefault, size, ttl, 0
	return true
}

func (f *traffic) expire(key, ttl uint32) {
	h := &f.history[key]
	h.ttl, h.expires = ttl, f.clock.now+int64(ttl)*1000
	f.emit(key, OpExpire, false)
}

// flush deletes the keys of a scope.
func (f *traffic) flush(flushed keyScope) {
	var keys []uint32
	// order: sorted below
	for s, list := range f.present {
		if (flushed.db < 0 || flushed.db == s.db) && (flushed.partition < 0 || flushed.partition == s.partition) {
			keys = append(keys, list...)
			delete(f.present, s)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		f.history[key].listed = false
		f.emit(key, OpDelete, false)
	}
}

// complete gives each request without a size the size of its key, or else the mean size. It returns
// the number of keys whose size is unknown, and that mean.
func (f *traffic) complete() (unknown int, mean uint32) {
	var sum int64
	for _, h := range f.history {
		if sum += int64(h.size); h.size == 0 {
			unknown++
		}
	}
	mean = 100
	if known := len(f.history) - unknown; known > 0 {
		mean = uint32(sum / int64(known))
	}
	t := f.trace
	for i, key := range t.Keys {
		t.Sizes[i] = cmp.Or(t.Sizes[i], f.history[key].size, mean)
	}
	if len(t.TTLs) > 0 && slices.Max(t.TTLs) == 0 {
		t.TTLs = nil
	}
	return unknown, mean
}

// ttlSeconds rounds a TTL in milliseconds to at least one second.
func ttlSeconds(ms int64) uint32 { return uint32(min(max((ms+500)/1000, 1), math.MaxUint32)) }
