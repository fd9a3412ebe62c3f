package store

import (
	"math"
	"slices"
	"sync/atomic"
)

// dictionary is shared by the values that were compressed with it. It is charged while the compressor
// or a stripe holds it. A snapshot may keep it alive beyond that.
type dictionary struct {
	bytes   []byte // empty until the first training
	epoch   uint32 // compression.epoch when it was created
	holders atomic.Int32
	retired atomic.Bool // its values move to the current dictionary even if they grow
}

// holdDictionary adds (delta 1) or removes (delta -1) a holder.
func (ks *Keyspace) holdDictionary(d *dictionary, delta int32) {
	if n := d.holders.Add(delta); (n == 0 || n == delta) && len(d.bytes) > 0 {
		ks.compression.dictionaries.Add(int64(delta))
		ks.chargeCompression(int64(delta) * int64(len(d.bytes)))
	}
}

// dictionaryTable lists the dictionaries of one heap. A snapshot that takes over the heap keeps the table.
type dictionaryTable struct{ slots []dictionarySlot }

type dictionarySlot struct {
	dictionary         *dictionary // nil: the slot is free
	values, plainBytes int64
}

// of returns the slot of a compressed value.
func (t *dictionaryTable) of(stored []byte) *dictionarySlot { return &t.slots[stored[len(stored)-1]] }

func (t *dictionaryTable) find(d *dictionary) int {
	return slices.IndexFunc(t.slots, func(slot dictionarySlot) bool { return slot.dictionary == d })
}

// slotFor returns the slot of a dictionary, and assigns one if necessary. It fails if the table is full.
func (s *stripe) slotFor(d *dictionary) (slot byte, ok bool) {
	t := s.dictionaries
	i := t.find(d)
	if i >= 0 {
		return byte(i), true
	}
	if i = t.find(nil); i < 0 {
		if i = len(t.slots); i > math.MaxUint8 {
			return 0, false
		}
		t.slots = append(t.slots, dictionarySlot{})
	}
	t.slots[i].dictionary = d
	s.ks.holdDictionary(d, 1)
	return byte(i), true
}

// releaseUnusedDictionaries frees the slots without values. It waits for savepoints, which retain deleted entries.
func (s *stripe) releaseUnusedDictionaries() {
	for i := range s.dictionaries.slots {
		if slot := &s.dictionaries.slots[i]; slot.dictionary != nil && slot.values == 0 && len(s.snapshots) == 0 {
			s.ks.holdDictionary(slot.dictionary, -1)
			slot.dictionary = nil
		}
	}
}

// resetCompression releases the dictionaries of a stripe that gets a new heap.
func (s *stripe) resetCompression() {
	if s.dictionaries != nil {
		for _, slot := range s.dictionaries.slots {
			if slot.dictionary != nil {
				s.ks.holdDictionary(slot.dictionary, -1)
			}
		}
	}
	s.stripeCompression = stripeCompression{dictionaries: new(dictionaryTable)}
}

// minDictionaryUse: an old dictionary costs more than it saves if its values are less than four times its size.
const minDictionaryUse = 4

// retireDictionaries retires the old dictionaries that are hardly used or that predate a FLUSHALL.
// It reports whether any values still use a retired dictionary.
func (ks *Keyspace) retireDictionaries() (found bool) {
	var all dictionaryTable
	for i := range ks.stripes {
		s := &ks.stripes[i]
		s.mu.Lock()
		for _, slot := range s.dictionaries.slots {
			if j := all.find(slot.dictionary); j >= 0 {
				all.slots[j].plainBytes += slot.plainBytes
			} else if slot.values > 0 {
				all.slots = append(all.slots, slot)
			}
		}
		s.mu.Unlock()
	}
	c := &ks.compression
	for _, slot := range all.slots {
		d := slot.dictionary
		if d != c.current.Load() && (d.epoch != c.epoch.Load() || slot.plainBytes < minDictionaryUse*int64(len(d.bytes))) {
			d.retired.Store(true)
			found = true
		}
	}
	return found
}
