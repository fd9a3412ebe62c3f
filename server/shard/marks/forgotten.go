package marks

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/protocol/pack"
)

// A deletion that finds no room for its tombstone is forgotten, except for some bits in a Bloom filter. Without them,
// a sweep could not tell it from a key that has expired or was evicted here, and is still in use elsewhere.

const (
	filterProbes   = 4
	maxFilterWords = 1 << 17 // 1 MiB
	// filterWordsPerTombstone makes the filter an eighth as large as the tombstones, with room for ten times as many keys.
	filterWordsPerTombstone = 2
)

// Forgotten describes a partition's recent deletions without a tombstone. Only the bits of its filter ever change.
type Forgotten struct {
	Order uint64 // of the last one; 0 once all mirrors have confirmed it
	At    int64  // of the last one, in ms

	filter []atomic.Uint64 // empty: it may have been any key
}

// MayInclude reports whether a key's deletion may be among them. f may be nil.
func (f *Forgotten) MayInclude(key []byte) bool {
	if f == nil {
		return false
	}
	for word, bit := range f.probes(key) {
		if word.Load()&bit == 0 {
			return false
		}
	}
	return true
}

func (f *Forgotten) probes(key []byte) func(yield func(word *atomic.Uint64, bit uint64) bool) {
	return func(yield func(*atomic.Uint64, uint64) bool) {
		hash := xxhash.Sum64(key)
		for i := 0; i < filterProbes && len(f.filter) > 0; i++ {
			at := (hash + uint64(i)*(hash>>32|1)) % uint64(64*len(f.filter))
			if !yield(&f.filter[at/64], 1<<(at%64)) {
				return
			}
		}
	}
}

// forget records a deletion without a tombstone. A nil key stands for any key.
func (st *State) forget(key []byte, order uint64, now int64) {
	next := &Forgotten{Order: order, At: now}
	switch before := st.forgotten.Load(); {
	case key == nil:
	case before != nil && before.Order != 0:
		next.filter = before.filter
	default:
		words := int(decodeLimit(st.tombstoneLimit.Load())) * filterWordsPerTombstone
		next.filter = make([]atomic.Uint64, min(words, maxFilterWords))
	}

	for word, bit := range next.probes(key) {
		word.Or(bit)
	}
	st.lost.Store(order)
	st.forgotten.Store(next)
}

// confirmForgotten notes that all mirrors have the changes up to an order. The filter stays for tombstoneTTL, to
// recognize the keys that other clusters send late.
func (st *State) confirmForgotten(order uint64, now int64) {
	switch f := st.forgotten.Load(); {
	case f == nil || f.Order > order:
	case f.Order == 0 && now-f.At > tombstoneTTL:
		st.forgotten.Store(nil)
	default:
		st.forgotten.Store(&Forgotten{At: f.At, filter: f.filter})
	}
}

// Forgotten implements store.MarkKeeper.
func (st *State) Forgotten(key []byte) (until int64, unconfirmed bool) {
	if f := st.forgotten.Load(); f.MayInclude(key) {
		return f.At, f.Order != 0
	}
	return 0, false
}

// append encodes f, which may be nil: time | order | number of words | word*. Only the time is present if it is 0.
func (f *Forgotten) append(b []byte) []byte {
	if f == nil {
		return append(b, 0)
	}

	b = pack.AppendUvarints(b, uint64(f.At), f.Order, uint64(len(f.filter)))
	for i := range f.filter {
		b = binary.LittleEndian.AppendUint64(b, f.filter[i].Load())
	}
	return b
}

func readForgotten(d *pack.Reader) *Forgotten {
	at := int64(d.Uvarint())
	if at == 0 {
		return nil
	}

	f := &Forgotten{At: at, Order: d.Uvarint(), filter: make([]atomic.Uint64, min(d.Uvarint(), maxFilterWords))}
	for i := range f.filter {
		f.filter[i].Store(d.U64())
	}
	return f
}
