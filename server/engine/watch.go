package engine

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// watchSlots is how many modification indexes there are. Two keys may share one:
// a guard on a key then fails, wrongly but safely, when the other is written.
const watchSlots = 1 << 16

// watches are what WATCH compares: for each key a number that every modification
// raises. Nothing is raised, nor even allocated, while nobody watches.
//
// A guard is taken under the stripe of its key after live was raised, and writers
// look at live under the same lock, so none that comes later is missed.
type watches struct {
	live  atomic.Int64 // guards that exist
	index atomic.Pointer[[watchSlots]atomic.Uint32]
	swaps [][]atomic.Uint32 // by partition and database: how often SWAPDB exchanged it
	lent  lentGuards
}

// Guard is a key as it was when a client began to watch it.
type Guard struct {
	Key []byte // a copy
	DB  int

	Home, Term uint64 // where, and in which leadership, it was taken; 0: this node is alone

	index, swaps uint32
	there        bool // the key existed
}

// Append encodes a guard for another node.
func (g *Guard) Append(b []byte) []byte {
	b = pack.AppendBytes(b, g.Key)
	there := uint64(0)
	if g.there {
		there = 1
	}
	for _, n := range []uint64{uint64(g.DB), g.Home, g.Term, uint64(g.index), uint64(g.swaps), there} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// ReadGuard decodes a guard; r is bad after it if there is none.
func ReadGuard(r *pack.Reader) (g Guard) {
	g.Key = bytes.Clone(r.Bytes())
	g.DB, g.Home, g.Term = int(r.Uvarint()), r.Uvarint(), r.Uvarint()
	g.index, g.swaps, g.there = uint32(r.Uvarint()), uint32(r.Uvarint()), r.Uvarint() != 0
	return g
}

func (w *watches) open(partitions, databases int) {
	w.swaps = make([][]atomic.Uint32, max(partitions, 1))
	for p := range w.swaps {
		w.swaps[p] = make([]atomic.Uint32, databases)
	}
}

// swapsOf returns how often a key's database was swapped. Partitions are counted separately, because
// a node applies a SWAPDB later in the partitions that it only follows.
func (e *Engine) swapsOf(db int, key []byte) uint32 {
	return e.watches.swaps[e.ks.Layout().Of(key)][db].Load()
}

// slot is the modification index of a key.
func (w *watches) slot(db int, key []byte) *atomic.Uint32 {
	table := w.index.Load()
	if table == nil {
		w.index.CompareAndSwap(nil, new([watchSlots]atomic.Uint32))
		table = w.index.Load()
	}
	return &table[slotOf(db, key)]
}

func slotOf(db int, key []byte) uint64 {
	return (xxhash.Sum64(key) + uint64(db)*0x9e3779b97f4a7c15) % watchSlots
}

// note records that a key, or all of a database in partition p, was modified. A standalone node passes -1.
func (w *watches) note(ev *command.Event, p int) {
	switch {
	case w.live.Load() == 0 || ev.Aside:
	case ev.Key != nil:
		w.slot(ev.DB, ev.Key).Add(1)
	case ev.Name == command.Swapped:
		w.swaps[max(p, 0)][ev.DB].Add(1)
	}
}

// Watch begins to guard a key of the selected database of db, which holds no
// lock. Each guard is given back by Unwatch.
func (e *Engine) Watch(db *store.DB, now int64, key []byte) Guard {
	e.watches.live.Add(1)
	db.Begin(now, true)
	db.LockKey(key)
	defer db.Unlock()
	_, there := db.Peek(key)
	n := db.Index()
	return Guard{
		Key: append([]byte(nil), key...), DB: n, there: there,
		index: e.watches.slot(n, key).Load(), swaps: e.swapsOf(n, key),
	}
}

// RenewGuard makes a guard ignore all modifications so far. It is for a transaction that found the guard intact,
// still locks its partition, and is about to roll back its own writes and run again.
func (e *Engine) RenewGuard(g *Guard) {
	g.index, g.swaps = e.watches.slot(g.DB, g.Key).Load(), e.swapsOf(g.DB, g.Key)
}

// BreakGuards breaks all guards. Call it when keys are loaded, because loading reports no modifications.
func (e *Engine) BreakGuards() {
	if indexes := e.watches.index.Load(); indexes != nil {
		for i := range indexes {
			indexes[i].Add(1)
		}
	}
}

// Unwatch gives n guards back.
func (e *Engine) Unwatch(n int) { e.watches.live.Add(-int64(n)) }

// Guards is how many guards there are.
func (e *Engine) Guards() int { return int(e.watches.live.Load()) }

// intact tells whether a key is as it was when the guard was taken. Called with
// its stripe locked. A key that was there and is not has expired, been evicted or
// flushed, whether or not anybody noted it.
func (e *Engine) intact(db *store.DB, g *Guard) bool {
	if e.watches.slot(g.DB, g.Key).Load() != g.index {
		return false
	}
	_, there := db.At(g.DB).Peek(g.Key)
	switch swaps := e.swapsOf(g.DB, g.Key) - g.swaps; swaps {
	case 0:
		return there || !g.there
	case 1:
		return !there && !g.there
	}
	return false
}
