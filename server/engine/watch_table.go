package engine

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// GuardCost is the approximate memory for tracking a guard, besides one copy of its key.
const GuardCost = 176

const (
	filterSlots = 1 << 16
	smallTable  = 1024 // guards; smaller maps are never rebuilt
)

// watches tracks the changes of watched keys. It is not part of the replicated state.
type watches struct {
	live  atomic.Int64 // number of guards; writers record no events while it is 0
	bytes atomic.Int64
	// filter counts the watched keys by hash, so that writers of other keys rarely take mu.
	filter       atomic.Pointer[[filterSlots]atomic.Int32]
	speculations []watchSpeculation // by partition
	histories    []changeHistory    // by partition
	lastSerial   atomic.Uint64

	mu     sync.Mutex // taken after stripes; no other lock is taken while it is held
	keys   map[watchedName]*watchedKey
	owners map[uint64]*guardOwner
	peak   int64 // of live, since the maps were built
}

type watchedName struct {
	db  int
	key string
}

// watchedKey numbers the changes of a key for all its guards.
type watchedKey struct {
	watchedName
	guards    int
	latest    uint64         // number of the last change, even if it was rolled back
	committed uint64         // number of the last change that cannot be rolled back
	pending   *pendingChange // the last change that can, or nil
}

type guardOwner struct {
	guards map[uint64]trackedGuard // by serial
	age    int                     // see AgeGuards
}

type trackedGuard struct {
	key       *watchedKey
	since     uint64 // key.latest when tracking began
	ticket    uint32 // see WatchAs
	partition uint16
	broken    bool // the key had changed before the guard was imported
}

func (g trackedGuard) changed() bool {
	return g.broken || g.key.committed > g.since || g.key.pending != nil && g.key.pending.number > g.since
}

func (w *watches) open(partitions int) {
	w.speculations = make([]watchSpeculation, max(partitions, 1))
	w.histories = make([]changeHistory, len(w.speculations))
	for p := range w.histories {
		w.histories[p].position, w.histories[p].from = 1, 1
	}
	w.keys, w.owners = map[watchedName]*watchedKey{}, map[uint64]*guardOwner{}
}

// add starts tracking a guard, unless it is already tracked, and returns its ticket.
func (w *watches) add(id GuardID, db int, key []byte, g trackedGuard) uint32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if earlier, tracked := w.find(id); tracked {
		return earlier.ticket
	}
	if w.filter.Load() == nil {
		w.filter.Store(new([filterSlots]atomic.Int32))
	}
	k := w.keys[watchedName{db, string(key)}]
	if k == nil {
		k = &watchedKey{watchedName: watchedName{db, string(key)}}
		w.keys[k.watchedName] = k
		w.filter.Load()[xxhash.Sum64(key)%filterSlots].Add(1)
	}
	o := w.owners[id.Owner]
	if o == nil {
		o = &guardOwner{guards: map[uint64]trackedGuard{}}
		w.owners[id.Owner] = o
	}
	k.guards++
	g.key, g.since = k, k.latest
	o.guards[id.Serial], o.age = g, 0
	w.bytes.Add(GuardCost + int64(len(key)))
	w.peak = max(w.peak, w.live.Add(1))
	return g.ticket
}

// find must be called with mu held.
func (w *watches) find(id GuardID) (g trackedGuard, tracked bool) {
	if o := w.owners[id.Owner]; o != nil {
		g, tracked = o.guards[id.Serial]
	}
	return g, tracked
}

// remove must be called with mu held.
func (w *watches) remove(id GuardID) {
	g, tracked := w.find(id)
	if !tracked {
		return
	}
	delete(w.owners[id.Owner].guards, id.Serial)
	k := g.key
	if k.guards--; k.guards == 0 {
		delete(w.keys, k.watchedName)
		w.filter.Load()[xxhash.Sum64String(k.key)%filterSlots].Add(-1)
	}
	w.bytes.Add(-GuardCost - int64(len(k.key)))
	if live := w.live.Add(-1); w.peak > smallTable && live < w.peak/16 { // a map never shrinks by itself
		w.keys, w.peak = maps.Collect(maps.All(w.keys)), live
		// order: each map is rebuilt independently
		for _, o := range w.owners {
			o.guards = maps.Collect(maps.All(o.guards))
		}
	}
}

func (w *watches) status(id GuardID, ticket uint32) (changed, tracked bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	g, tracked := w.find(id)
	tracked = tracked && g.ticket == ticket
	return tracked && g.changed(), tracked
}

// note records a change of a key whose stripe is locked. p is its partition, or -1 if no rollback undoes the change.
func (w *watches) note(db int, key []byte, p int) {
	if w.live.Load() == 0 || w.filter.Load()[xxhash.Sum64(key)%filterSlots].Load() == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if k := w.keys[watchedName{db, string(key)}]; k != nil {
		w.record(k, p)
	}
}

// keysIn returns the watched keys of a database.
func (w *watches) keysIn(db int) (keys [][]byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	// order: the caller handles each key independently
	for name := range w.keys {
		if name.db == db {
			keys = append(keys, []byte(name.key))
		}
	}
	return keys
}
