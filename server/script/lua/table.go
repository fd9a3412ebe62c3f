package lua

import (
	"hash/maphash"
	"iter"
	"math"
	"math/bits"
)

// Table maps values to values. The elements from 1 on lie in an array, whose last is
// never nil; all others are entries in the order in which they were first set.
//
// Up to smallTable entries are searched one by one; beyond that an index of open
// addresses says where the entry of a hash is. The hash has a seed of this process, so
// that nobody can choose keys that collide; the order of entries does not depend on it.
type Table struct {
	array   []Value
	entries []entry
	index   []uint32 // 1 + position in entries; 0: free. Its length is a power of two
	meta    *Table
	saved   epoch

	numbered int    // entries with a key that is a whole number above 0, removed ones as well
	at       int    // position of the entry that Next returned last
	absent   uint16 // metamethods that this table, as a metatable, lacks; see event
	readOnly bool
}

type entry struct {
	key, value Value
	hash       uint32
}

const smallTable = 8

// EntryBytes and ElementBytes are about what an entry and an element take.
const (
	EntryBytes   = 48
	ElementBytes = 16
)

// NewTable returns a table with room for elements and entries.
func NewTable(elements, entries int) *Table {
	t := &Table{}
	if elements > 0 {
		t.array = make([]Value, 0, elements)
	}
	if entries > 0 {
		t.entries = make([]entry, 0, entries)
	}
	return t
}

var seed = maphash.MakeSeed()

// hashOf never is 0, which stands for a hash that is not known yet.
func hashOf(v Value) uint32 {
	var h uint64
	if v.isString() {
		h = maphash.String(seed, v.text())
	} else if v.isNumber() {
		h = maphash.Comparable(seed, v.n)
	} else {
		h = maphash.Comparable(seed, v)
	}
	return uint32(h) | 1
}

// find returns the position of a key's entry, or -1. hash may be 0.
func (t *Table) find(key Value, hash uint32) int {
	if t.index == nil {
		for i := range t.entries {
			if same(&t.entries[i].key, key) {
				return i
			}
		}
		return -1
	}
	if hash == 0 {
		hash = hashOf(key)
	}
	mask := uint32(len(t.index) - 1)
	for i := hash >> 1 & mask; ; i = (i + 1) & mask {
		at := t.index[i]
		if at == 0 {
			return -1
		}
		if e := &t.entries[at-1]; e.hash == hash && same(&e.key, key) {
			return int(at - 1)
		}
	}
}

// same compares keys: numbers are kept in one form (see keyOf).
func same(a *Value, b Value) bool {
	return a.n == b.n && (a.p == b.p || b.n >= firstNumber || b.isString() && a.text() == b.text())
}

// position is the index in the array that a key stands for, or -1.
func (t *Table) position(key Value) int {
	f := key.float()
	i := int(f)
	if float64(i) == f && uint(i-1) < uint(len(t.array)) {
		return i - 1
	}
	return -1
}

// keyOf gives a number that is a key its one form.
func keyOf(key Value) Value {
	if key.isNumber() {
		if f := key.float(); f == 0 {
			return Number(0)
		}
		key.p = nil
	}
	return key
}

// Get returns an element, without metamethods.
func (t *Table) Get(key Value) Value {
	if key.isNumber() {
		if i := t.position(key); i >= 0 {
			return t.array[i]
		}
		key = keyOf(key)
	}
	if len(t.entries) == 0 {
		return Nil
	}
	return t.getHashed(key, 0)
}

func (t *Table) getHashed(key Value, hash uint32) Value {
	if i := t.find(key, hash); i >= 0 {
		return t.entries[i].value
	}
	return Nil
}

// GetInt returns the element of a whole number.
func (t *Table) GetInt(i int) Value {
	if uint(i-1) < uint(len(t.array)) {
		return t.array[i-1]
	}
	if t.numbered == 0 && i > 0 {
		return Nil
	}
	return t.getHashed(Int(i), 0)
}

// GetString returns the element of a string.
func (t *Table) GetString(key string) Value {
	if len(t.entries) == 0 {
		return Nil
	}
	return t.getHashed(String(key), 0)
}

// Set sets an element, without metamethods; nil removes it. The key must be neither nil
// nor NaN.
func (t *Table) Set(key, v Value) {
	if key.isNumber() {
		f := key.float()
		if i := int(f); float64(i) == f && i > 0 {
			t.SetInt(i, v)
			return
		}
		key = keyOf(key)
	}
	t.setHashed(key, v, 0)
}

// SetString sets the element of a string.
func (t *Table) SetString(key string, v Value) { t.setHashed(String(key), v, 0) }

// SetInt sets the element of a whole number.
func (t *Table) SetInt(i int, v Value) {
	n := len(t.array)
	switch {
	case uint(i-1) < uint(n):
		t.array[i-1] = stored(v)
		if i == n && v.n == 0 {
			t.trim()
		}
	case i == n+1 && v.n != 0:
		if t.numbered > 0 {
			t.remove(Int(i))
		}
		t.array = append(t.array, stored(v))
		if t.numbered > 0 {
			t.gather()
		}
	default:
		t.setHashed(Int(i), v, 0)
	}
}

// stored is a value as tables keep it: without a pointer that it no longer means.
func stored(v Value) Value {
	if v.n < tagString || v.n >= firstNumber {
		v.p = nil
	}
	return v
}

// trim has the array end with an element that is not nil.
func (t *Table) trim() {
	n := len(t.array)
	for n > 0 && t.array[n-1].n == 0 {
		n--
	}
	t.array = t.array[:n]
}

// gather takes the entries that follow the array into it.
func (t *Table) gather() {
	for t.numbered > 0 {
		i := t.find(Int(len(t.array)+1), 0)
		if i < 0 || t.entries[i].value.n == 0 {
			return
		}
		t.array = append(t.array, t.entries[i].value)
		t.drop(i)
	}
}

// remove drops the entry of a number that goes into the array.
func (t *Table) remove(key Value) {
	if i := t.find(key, 0); i >= 0 {
		t.drop(i)
	}
}

// drop has an entry's key mean nothing: were it found again, Next could take an element
// of the array for an entry.
func (t *Table) drop(i int) {
	t.numbered--
	t.entries[i].key, t.entries[i].value = Value{n: dropped}, Nil
}

func isIndex(key Value) bool {
	if !key.isNumber() {
		return false
	}
	f := key.float()
	return f > 0 && f == math.Trunc(f)
}

func (t *Table) setHashed(key, v Value, hash uint32) {
	t.absent = 0
	if i := t.find(key, hash); i >= 0 {
		t.entries[i].value = stored(v)
		return
	}
	if v.n == 0 {
		return
	}
	if isIndex(key) {
		t.numbered++
	}
	t.insert(entry{stored(key), stored(v), hash})
}

// insert adds an entry whose key is new. When there is no room, entries that were
// removed give theirs up first: until then Next finds its way by them.
func (t *Table) insert(e entry) {
	if len(t.entries) == cap(t.entries) && len(t.entries) > 0 {
		t.rebuild()
	}
	if t.index == nil {
		if len(t.entries) < smallTable {
			t.entries = append(t.entries, e)
			return
		}
		t.reindex(2 * cap(t.entries))
	}
	if e.hash == 0 {
		e.hash = hashOf(e.key)
	}
	t.entries = append(t.entries, e)
	if 2*len(t.entries) > len(t.index) {
		t.reindex(4 * len(t.entries))
		return
	}
	t.point(e.hash, len(t.entries))
}

func (t *Table) point(hash uint32, to int) {
	mask := uint32(len(t.index) - 1)
	i := hash >> 1 & mask
	for t.index[i] != 0 {
		i = (i + 1) & mask
	}
	t.index[i] = uint32(to)
}

// rebuild drops removed entries, or doubles the room if there are few.
func (t *Table) rebuild() {
	live := 0
	for i := range t.entries {
		if t.entries[i].value.n != 0 {
			live++
		}
	}
	fresh := make([]entry, 0, max(2*live, 4))
	for i := range t.entries {
		if e := &t.entries[i]; e.value.n != 0 {
			fresh = append(fresh, *e)
		} else if isIndex(e.key) {
			t.numbered--
		}
	}
	t.entries, t.at = fresh, 0
	if t.index != nil {
		t.reindex(2 * cap(fresh))
	}
}

func (t *Table) reindex(least int) {
	t.index = make([]uint32, 1<<bits.Len(uint(max(least, 2*smallTable)-1)))
	for i := range t.entries {
		e := &t.entries[i]
		if e.hash == 0 {
			e.hash = hashOf(e.key)
		}
		t.point(e.hash, i+1)
	}
}

// Len is a border of the table, as # returns it: the length of a table without gaps.
func (t *Table) Len() int { return len(t.array) }

// Next returns the element behind a key, in the order of [Table]; nil begins, and ends.
// ok is false if there is no such key.
func (t *Table) Next(key Value) (k, v Value, ok bool) {
	i, ok := t.after(key)
	if !ok {
		return Nil, Nil, false
	}
	k, v = t.from(i)
	return k, v, true
}

// from returns the first element at or behind a position, that counts the array first.
func (t *Table) from(i int) (k, v Value) {
	for ; i < len(t.array); i++ {
		if t.array[i].n != 0 {
			return Int(i + 1), t.array[i]
		}
	}
	for i -= len(t.array); i < len(t.entries); i++ {
		if e := &t.entries[i]; e.value.n != 0 {
			t.at = i
			return e.key, e.value
		}
	}
	return Nil, Nil
}

// after is the position behind a key.
func (t *Table) after(key Value) (int, bool) {
	if key.n == 0 {
		return 0, true
	}
	if key.isNumber() {
		if i := t.position(key); i >= 0 {
			return i + 1, true
		}
		key = keyOf(key)
	}
	if t.at < len(t.entries) && same(&t.entries[t.at].key, key) {
		return len(t.array) + t.at + 1, true
	}
	i := t.find(key, 0)
	if i < 0 { // an element that ended the array, and was removed since
		return len(t.array), isIndex(key) && key.float() <= float64(cap(t.array))
	}
	return len(t.array) + i + 1, true
}

// All gives all elements, in the order of [Table].
func (t *Table) All() iter.Seq2[Value, Value] {
	return func(yield func(k, v Value) bool) {
		for i := 0; i < len(t.array); i++ {
			if v := t.array[i]; v.n != 0 && !yield(Int(i+1), v) {
				return
			}
		}
		for i := 0; i < len(t.entries); i++ {
			if e := t.entries[i]; e.value.n != 0 && !yield(e.key, e.value) {
				return
			}
		}
	}
}

// Insert puts an element between those of the array.
func (t *Table) Insert(i int, v Value) {
	n := len(t.array)
	t.SetInt(n+1, True)
	copy(t.array[i:n+1], t.array[i-1:n])
	t.array[i-1] = stored(v)
}

// Remove takes an element out of the array; those behind it follow up.
func (t *Table) Remove(i int) Value {
	v := t.array[i-1]
	copy(t.array[i-1:], t.array[i:])
	t.array[len(t.array)-1] = Nil
	t.trim()
	return v
}

// Reset empties a table, so that it can be used again, and tells whether it may: large
// ones had better go.
func (t *Table) Reset() bool {
	if cap(t.array) > 1024 || t.entries != nil || t.meta != nil || t.readOnly {
		return false
	}
	clear(t.array[:cap(t.array)])
	t.array = t.array[:0]
	return true
}

// Seal has scripts read a table but not change it; what they try is an error.
func (t *Table) Seal() *Table {
	t.readOnly = true
	return t
}

// SetMeta gives a table a metatable, or takes it away by nil.
func (t *Table) SetMeta(meta *Table) { t.meta = meta }

// Meta returns the metatable, or nil.
func (t *Table) Meta() *Table { return t.meta }

// Named tells whether a table has elements that are not in its array.
func (t *Table) Named() bool { return len(t.entries) > 0 }

// Show has a table show what another holds, until it is told to show something else. It
// must be sealed.
func (t *Table) Show(other *Table) { *t = *other }
