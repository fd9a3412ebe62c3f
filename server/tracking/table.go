package tracking

import (
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/internal/namespace"
)

// Client is one that may cache, or gets messages for one that does. Any goroutine calls
// it, with locks held.
type Client interface {
	namespace.Viewer
	ID() uint64
	Proto() int                  // version of the protocol that it speaks, 2 or 3
	Listens(channel string) bool // by pub/sub
	Push(b []byte)               // sends b, not before the reply that the client waits for
	Send(b []byte)               // sends b
}

// Redirector is a Client that orders its redirected invalidations after its own replies.
type Redirector interface {
	// Redirect calls send, which sends size bytes to another client, after the replies of earlier reads.
	Redirect(size int, send func())
}

// Options are fixed for the life of a table.
type Options struct {
	Charge func(delta int64)      // is told how the table's memory changes
	Heed   func(delta int)        // is told how many more clients want changes to be recorded
	Find   func(id uint64) Client // of any client; nil: it is gone
	Peers  Peers                  // nil if there are no other nodes
}

// Table is which clients may hold which keys.
type Table struct {
	broadcasting sync.Mutex // gives BCAST clients the same order of messages, so that they can share them

	o                 Options
	parts             [locks]part
	keys              atomic.Int64 // in all parts
	items             atomic.Int64 // pairs of key and client
	bytes             atomic.Int64 // of the keys and their readers
	maxKeys, maxBytes atomic.Int64 // 0: no limit
	turn              atomic.Uint32

	mu       sync.RWMutex
	trackers map[uint64]*Tracker              // guarded by mu; by client
	prefixes map[string]map[*Tracker]struct{} // guarded by mu; of BCAST
	lengths  map[int]int                      // guarded by mu; the number of prefixes of each length
	n        atomic.Int64                     // prefixes
}

const locks = 64

type part struct {
	mu     sync.Mutex
	keys   map[string]readers  // guarded by mu
	tagged map[string]struct{} // guarded by mu; the keys whose value may have tags
	_      [32]byte
}

// New returns an empty table.
func New(o Options) *Table {
	return &Table{o: o, trackers: map[uint64]*Tracker{}, prefixes: map[string]map[*Tracker]struct{}{}, lengths: map[int]int{}}
}

// Bound limits the number of tracked keys and their memory. 0 means no limit.
func (tab *Table) Bound(keys, bytes int64) {
	tab.maxKeys.Store(keys)
	tab.maxBytes.Store(bytes)
	tab.Trim()
}

// Start has a client track as t says, which replaces what it said before.
func (tab *Table) Start(c Client, t *Tracker) error {
	tab.mu.Lock()
	defer tab.mu.Unlock()
	old := tab.trackers[c.ID()]
	if err := t.replaces(old); err != nil {
		return err
	}
	if old == nil {
		tab.o.Heed(1)
	} else {
		tab.dropPrefixes(old)
	}
	t.client = c
	tab.trackers[c.ID()] = t
	for _, prefix := range t.prefixes {
		if tab.prefixes[prefix] == nil {
			tab.prefixes[prefix] = make(map[*Tracker]struct{})
			tab.lengths[len(prefix)]++
		}
		tab.prefixes[prefix][t] = struct{}{}
	}
	tab.o.Charge(prefixBytes(t.prefixes))
	tab.n.Store(int64(len(tab.prefixes)))

	if tab.isRemote(t.redirect) {
		tab.o.Peers.Follow(t.redirect)
	}
	return nil
}

// Stop ends a client's tracking, if it does. Keys that were noted for it stay until they
// change, or nobody tracks any more.
func (tab *Table) Stop(client uint64) {
	tab.mu.Lock()
	defer tab.mu.Unlock()
	t := tab.trackers[client]
	if t == nil {
		return
	}
	tab.dropPrefixes(t)
	delete(tab.trackers, client)
	tab.o.Heed(-1)
	if len(tab.trackers) == 0 {
		tab.clear()
	}
}

// dropPrefixes forgets those of a client. Called with mu held.
func (tab *Table) dropPrefixes(t *Tracker) {
	for _, prefix := range t.prefixes {
		delete(tab.prefixes[prefix], t)
		if len(tab.prefixes[prefix]) == 0 {
			delete(tab.prefixes, prefix)
			if tab.lengths[len(prefix)]--; tab.lengths[len(prefix)] == 0 {
				delete(tab.lengths, len(prefix))
			}
		}
	}
	tab.o.Charge(-prefixBytes(t.prefixes))
	tab.n.Store(int64(len(tab.prefixes)))
}

func (tab *Table) tracker(client uint64) *Tracker {
	tab.mu.RLock()
	defer tab.mu.RUnlock()
	return tab.trackers[client]
}

// Broadcaster returns the tracker of a client that uses BCAST, and nil for any other client.
func (tab *Table) Broadcaster(client uint64) *Tracker {
	if tab.n.Load() > 0 {
		if t := tab.tracker(client); t.Bcast() {
			return t
		}
	}
	return nil
}

// Clients is how many clients track.
func (tab *Table) Clients() int {
	tab.mu.RLock()
	defer tab.mu.RUnlock()
	return len(tab.trackers)
}

// Figures are how many keys are noted, for how many clients together, and how many
// prefixes are listened to.
func (tab *Table) Figures() (keys, items, prefixes int64) {
	return tab.keys.Load(), tab.items.Load(), tab.n.Load()
}

// Any tells whether there is somebody to be told of changes: a key was noted, or a
// prefix is listened to.
func (tab *Table) Any() bool { return tab.keys.Load() != 0 || tab.n.Load() != 0 }

func (tab *Table) part(key []byte) *part { return &tab.parts[xxhash.Sum64(key)%locks] }

// count records a change in the size of the table.
func (tab *Table) count(keys, items, bytes int64) {
	tab.keys.Add(keys)
	tab.items.Add(items)
	tab.bytes.Add(bytes)
	tab.o.Charge(bytes)
}

// Remember notes that a client has read a key whose value has no tags. Trim follows when no stripe is needed any
// more.
func (tab *Table) Remember(key []byte, client uint64) { tab.remember(key, client, false) }

// RememberTagged is Remember for a value that has tags, or that this node has not seen.
func (tab *Table) RememberTagged(key []byte, client uint64) { tab.remember(key, client, true) }

func (tab *Table) remember(key []byte, client uint64, tagged bool) {
	p := tab.part(key)
	p.mu.Lock()
	defer p.mu.Unlock()
	tab.addReader(p, key, client, tagged)
}

// addReader must be called with p.mu held.
func (tab *Table) addReader(p *part, key []byte, client uint64, tagged bool) {
	if tagged {
		tab.markTagged(p, key)
	}
	set, found := p.keys[string(key)]
	if !found {
		if p.keys == nil {
			p.keys = make(map[string]readers)
		}
		set.first = client
		p.keys[string(key)] = set
		tab.count(1, 1, set.cost(len(key)))
		return
	}
	if before := set.cost(len(key)); set.add(client) {
		p.keys[string(key)] = set
		tab.count(0, 1, set.cost(len(key))-before)
	}
}

// has reports whether any client has read a key.
func (tab *Table) has(key []byte) bool {
	p := tab.part(key)
	p.mu.Lock()
	defer p.mu.Unlock()
	_, found := p.keys[string(key)]
	return found
}

// take removes a key from the table and returns who read it. The clients that pass the test stays remain readers.
func (tab *Table) take(key []byte, stays func(client uint64) bool) (set readers, found bool) {
	p := tab.part(key)
	p.mu.Lock()
	defer p.mu.Unlock()
	if set, found = p.keys[string(key)]; !found {
		return set, false
	}
	delete(p.keys, string(key))
	tab.count(-1, -set.len(), -set.cost(len(key)))
	tab.unmarkTagged(p, string(key))

	for id := range set.all {
		if stays(id) {
			tab.addReader(p, key, id, true) // the change may have added tags
		}
	}
	return set, true
}

// Trim forgets keys that are over the bound, and tells their clients: what is not noted
// may not be cached.
func (tab *Table) Trim() {
	for tab.overLimit() {
		if key := tab.some(); key != nil {
			tab.Forget(key)
		}
	}
}

func (tab *Table) overLimit() bool {
	keys, bytes := tab.maxKeys.Load(), tab.maxBytes.Load()
	return keys > 0 && tab.keys.Load() > keys || bytes > 0 && tab.bytes.Load() > bytes
}

// some returns any key of the next part; nil if that is empty.
func (tab *Table) some() []byte {
	p := &tab.parts[tab.turn.Add(1)%locks]
	p.mu.Lock()
	defer p.mu.Unlock()
	for key := range p.keys { // order: any will do
		return []byte(key)
	}
	return nil
}

// clear forgets all keys.
func (tab *Table) clear() {
	for i := range tab.parts {
		p := &tab.parts[i]
		p.mu.Lock()
		for key, set := range p.keys { // order: all go
			tab.count(-1, -set.len(), -set.cost(len(key)))
			tab.unmarkTagged(p, key)
		}
		p.keys, p.tagged = nil, nil
		p.mu.Unlock()
	}
}
