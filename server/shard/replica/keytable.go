package replica

import (
	"math/bits"
	"sync/atomic"
)

// KeyTable holds, for each recently changed key, the position of the last entry that changes it. A key is
// uncommitted while its position is above the position that the replica has committed. A leader numbers the entries
// of its speculation, a follower uses log indexes, and History numbers transactions.
//
// The table never reports a position that is too low. It forgets keys by raising a floor that applies to all keys.
// It allows one writer and any number of concurrent readers. The zero value is an empty table.
type KeyTable struct {
	slots atomic.Pointer[[]keySlot] // open addressing; at most half are used
	floor atomic.Uint64
	last  atomic.Uint64 // the highest position
	used  int
}

type keySlot struct{ hash, position atomic.Uint64 }

// These limits bound the memory of a table. An entry that exceeds one counts as a change of every key.
const (
	maxUncommittedKeys  = 1 << 17 // on a leader, where one script can hold a partition for seconds
	MaxStoredKeys       = 1 << 11 // on a follower
	MaxStoredKeysSingle = 1 << 15 // on a follower of the only partition
	maxHistoryKeys      = 1 << 10
)

const minKeySlots = 16

// Mark records that the entry at position changes keys. To make room, it forgets the keys whose positions do
// not exceed settled.
func (t *KeyTable) Mark(keys KeySet, position, settled uint64, limit int) {
	defer raise(&t.last, position)
	if len(keys.hashes) == 0 && !keys.all || t.floor.Load() >= position {
		return
	}
	if keys.all || !t.makeRoom(len(keys.hashes), settled, limit) {
		raise(&t.floor, position)
		return
	}
	slots := *t.slots.Load()
	for _, hash := range keys.hashes {
		s := findSlot(slots, hash)
		if raise(&s.position, position); s.hash.Load() == 0 {
			s.hash.Store(hash)
			t.used++
		}
	}
}

// makeRoom reports whether n more keys fit, if necessary after rebuilding the table.
func (t *KeyTable) makeRoom(n int, settled uint64, limit int) bool {
	var old []keySlot
	if p := t.slots.Load(); p != nil {
		old = *p
	}
	if 2*(t.used+n) <= len(old) {
		return true
	}
	raise(&t.floor, settled) // before any reader can miss a forgotten key
	floor, live := t.floor.Load(), 0
	for i := range old {
		if old[i].position.Load() > floor {
			live++
		}
	}
	if live+n > limit {
		return false
	}
	slots := make([]keySlot, max(minKeySlots, min(1<<bits.Len(uint(3*(live+n))), 2*limit)))
	for i := range old {
		if hash, position := old[i].hash.Load(), old[i].position.Load(); position > floor {
			s := findSlot(slots, hash)
			s.hash.Store(hash)
			s.position.Store(position)
		}
	}
	t.used = live
	t.slots.Store(&slots)
	return true
}

// findSlot returns the slot of a hash, or the empty slot where it belongs.
func findSlot(slots []keySlot, hash uint64) *keySlot {
	for i := hash; ; i++ {
		s := &slots[i&uint64(len(slots)-1)]
		if h := s.hash.Load(); h == hash || h == 0 {
			return s
		}
	}
}

// Position returns the position of the last entry that may change the key with the given hash.
func (t *KeyTable) Position(hash uint64) (position uint64) {
	if slots := t.slots.Load(); slots != nil {
		position = findSlot(*slots, hash).position.Load()
	}
	return max(position, t.floor.Load())
}

// latest returns the position of the last entry that may change any of the keys.
func (t *KeyTable) latest(keys KeySet) (position uint64) {
	if keys.all {
		return t.last.Load()
	}
	for _, hash := range keys.hashes {
		position = max(position, t.Position(hash))
	}
	return position
}

// raise must not be called concurrently for one number.
func raise(n *atomic.Uint64, to uint64) {
	if to > n.Load() {
		n.Store(to)
	}
}

// Last returns the highest position.
func (t *KeyTable) Last() uint64 { return t.last.Load() }
