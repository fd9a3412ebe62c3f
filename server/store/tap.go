package store

import (
	"slices"
	"sync"
	"sync/atomic"
)

// AccessKind is the type of an Access.
type AccessKind uint8

// The kinds of access. Evictions, expirations and loading are not accesses.
const (
	AccessMiss AccessKind = iota
	AccessWrite
	AccessExpire // the TTL was changed
	AccessHit
	AccessDelete // also reported for an absent key, which a larger cache might hold
	AccessFlush
)

// Access is a client's use of a sampled key. In a cluster, only the node that serves the read or
// proposes the write reports it.
type Access struct {
	Hash      uint64 // the same on all nodes; see Sampled
	Time      int64  // ms
	Expire    int64  // ms; 0 if the key has no TTL
	Key       string // empty unless TapOptions.KeyBytes is set
	Size      uint32 // the key's part of the dataset before compression; 0 if it is absent
	DB        int32  // -1 in a flush of all databases
	Partition int16  // -1 in a flush of all partitions
	Kind      AccessKind
	Passive   bool // the eviction policy does not see this read
}

// TapOptions configure a Tap.
type TapOptions struct {
	Rate     float64 // share of the keys to sample, from 0 to 1
	Buffer   int     // accesses that are kept between two calls of Take
	KeyBytes int     // bytes of key names that are kept likewise; 0 omits the names
	Repeats  int     // if not 0, further accesses to a key are ignored until Take, so that a hot key cannot fill the buffer

	// EvictableOnly omits the keys under noeviction, unless no key is evictable.
	EvictableOnly bool
}

// Tap collects all accesses to a sample of the keys. It is safe for concurrent use.
type Tap struct {
	taps  *taps
	o     TapOptions
	limit atomic.Uint64 // see sampleLimit

	mu       sync.Mutex
	list     []Access
	keyBytes int
	lost     int64
	recent   [256]repeatCount // direct-mapped by hash
}

type repeatCount struct {
	hash uint32
	n    int32
}

// taps holds the open taps of a keyspace.
type taps struct {
	limit atomic.Uint64 // the largest of any tap
	open  atomic.Pointer[[]*Tap]
	mu    sync.Mutex // serializes changes
}

// sampleLimit returns the value that the low 32 bits of a sampled hash are below.
func sampleLimit(rate float64) uint64 { return uint64(min(max(rate, 0), 1) * (1 << 32)) }

// Sampled reports whether a tap with the given rate samples a hash. The sample of a lower rate is a subset.
func Sampled(hash uint64, rate float64) bool { return uint64(uint32(hash)) < sampleLimit(rate) }

func (ts *taps) want(hash uint64) bool { return uint64(uint32(hash)) < ts.limit.Load() }

func (ts *taps) all() []*Tap {
	if open := ts.open.Load(); open != nil {
		return *open
	}
	return nil
}

// update replaces the list of taps by an edited copy, and recomputes the limit.
func (ts *taps) update(edit func([]*Tap) []*Tap) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	open, limit := edit(slices.Clone(ts.all())), uint64(0)
	for _, t := range open {
		limit = max(limit, t.limit.Load())
	}
	ts.open.Store(&open)
	ts.limit.Store(limit)
}

// OpenTap starts collecting accesses. The caller must close the tap.
func (ks *Keyspace) OpenTap(o TapOptions) *Tap {
	t := &Tap{taps: &ks.taps, o: o}
	t.limit.Store(sampleLimit(o.Rate))
	ks.taps.update(func(open []*Tap) []*Tap { return append(open, t) })
	return t
}

// SetRate changes the share of the keys that are sampled.
func (t *Tap) SetRate(rate float64) {
	if limit := sampleLimit(rate); t.limit.Swap(limit) != limit {
		t.taps.update(func(open []*Tap) []*Tap { return open })
	}
}

// Close stops collecting accesses.
func (t *Tap) Close() {
	t.taps.update(func(open []*Tap) []*Tap {
		return slices.DeleteFunc(open, func(other *Tap) bool { return other == t })
	})
}

// Take returns the accesses since the last call, and the number that did not fit into the buffer.
// The tap uses spare, which may be nil, as its next buffer.
func (t *Tap) Take(spare []Access) (list []Access, lost int64) {
	clear(spare)
	t.mu.Lock()
	defer t.mu.Unlock()
	list, lost = t.list, t.lost
	t.list, t.lost, t.keyBytes = spare[:0], 0, 0
	clear(t.recent[:])
	return list, lost
}

// repeats counts an access, and reports whether its key has exceeded TapOptions.Repeats.
func (t *Tap) repeats(hash uint64) bool {
	r := &t.recent[uint8(hash>>32)]
	if r.hash != uint32(hash) {
		*r = repeatCount{hash: uint32(hash)}
	}
	r.n++
	return int(r.n) > t.o.Repeats
}

func (t *Tap) add(a Access, key []byte) {
	if uint64(uint32(a.Hash)) >= t.limit.Load() {
		return
	}
	if t.o.KeyBytes == 0 {
		key = nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.o.Repeats > 0 && a.Kind != AccessFlush && t.repeats(a.Hash) {
		return
	}
	if len(t.list) >= t.o.Buffer || t.keyBytes+len(key) > t.o.KeyBytes {
		t.lost++
		return
	}
	a.Key = string(key)
	t.list, t.keyBytes = append(t.list, a), t.keyBytes+len(key)
}
