package engine

import (
	"bytes"
	"math"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// GuardID identifies a guard on every node.
type GuardID struct {
	Owner  uint64 // the incarnation of the node that releases the guard; 0 on a standalone node
	Serial uint64 // never reused by its owner
}

// Guard is one client's WATCH of one key. An engine that does not track the guard decides it by the partition's
// history of changes. If that does not reach back to Position, the guard is lost.
type Guard struct {
	GuardID
	Key   []byte // a copy
	DB    int
	Epoch uint64 // set and compared by the cluster; its low 32 bits must be 0

	Position uint64 // set by the cluster, see Engine.Position; 0 if no history may decide the guard

	ticket  uint32
	existed bool
}

// Append encodes a guard for another node.
func (g *Guard) Append(b []byte) []byte {
	return pack.AppendUvarints(pack.AppendBytes(b, g.Key), uint64(g.DB), g.Owner, g.Epoch|uint64(g.ticket),
		g.Serial&math.MaxUint32, g.Serial>>32, g.Position<<1|bit(g.existed))
}

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

// ReadGuard decodes a guard. It sets r.Bad on failure.
func ReadGuard(r *pack.Reader) (g Guard) {
	g.Key = bytes.Clone(r.Bytes())
	g.DB, g.Owner, g.Epoch = int(r.Uvarint()), r.Uvarint(), r.Uvarint()
	g.Epoch, g.ticket = g.Epoch&^math.MaxUint32, uint32(g.Epoch)
	g.Serial = r.Uvarint() | r.Uvarint()<<32
	last := r.Uvarint()
	g.Position, g.existed = last>>1, last&1 != 0
	return g
}

// Watch guards a key of the selected database of db, which holds no lock. The caller must call Unwatch.
func (e *Engine) Watch(db *store.DB, now int64, key []byte) Guard {
	return e.WatchAs(GuardID{Serial: e.watches.lastSerial.Add(1)}, 0, db, now, key)
}

// WatchAs is Watch with an ID that the cluster has chosen. ticket is a random number, which keeps a duplicate
// request from reviving a lost guard.
func (e *Engine) WatchAs(id GuardID, ticket uint32, db *store.DB, now int64, key []byte) Guard {
	db.Begin(now, true)
	db.LockKey(key) // writers consult the table under the same lock
	defer db.Unlock()
	_, existed := db.Peek(key)
	ticket = e.watches.add(id, db.Index(), key, trackedGuard{ticket: ticket, partition: uint16(db.Layout().Of(key))})
	return Guard{GuardID: id, Key: append([]byte(nil), key...), DB: db.Index(), ticket: ticket, existed: existed}
}

// Unwatch stops tracking guards. It ignores unknown ones.
func (e *Engine) Unwatch(guards ...Guard) {
	w := &e.watches
	for i := range guards {
		w.mu.Lock()
		w.remove(guards[i].GuardID)
		w.mu.Unlock()
	}
}

// BreakGuards breaks all guards. Call it when keys are loaded, because loading reports no modifications.
func (e *Engine) BreakGuards() {
	w := &e.watches
	for p := range w.histories {
		w.histories[p].forget()
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	// order: each key is handled independently
	for _, k := range w.keys {
		w.record(k, -1)
	}
}

// Guards returns the number of tracked guards.
func (e *Engine) Guards() int { return int(e.watches.live.Load()) }

// noteWatched records the event of a call whose stripes are locked.
func (e *Engine) noteWatched(db *store.DB, ev *command.Event) {
	switch w := &e.watches; {
	case w.live.Load() == 0 || ev.Aside || ev.Class&command.NotifyAside != 0:
	case ev.Key != nil:
		w.note(ev.DB, ev.Key, db.Partition())
	case ev.Name == command.Swapped: // checkGuards detects the keys that have left
		for _, key := range w.keysIn(ev.DB) {
			if p := db.Partition(); p < 0 || db.Layout().Of(key) == p {
				if _, arrived := db.At(ev.DB).Peek(key); arrived {
					w.note(ev.DB, key, p)
				}
			}
		}
	}
}

// checkGuards returns the values for Batch.Broken and Batch.Lost. Expiration, eviction and flushes are not recorded,
// because they leave the key absent until a write that is.
func (e *Engine) checkGuards(b *Batch, guards []Guard) (broken, lost bool) {
	if len(guards) == 0 {
		return false, false
	}
	defer b.borrow()()

	var untracked []*Guard
	for i := range guards {
		g := &guards[i]
		_, exists := b.DB.At(g.DB).Peek(g.Key)
		changed, tracked := e.watches.status(g.GuardID, g.ticket)
		if changed || exists != g.existed {
			return true, false
		}
		if !tracked {
			untracked = append(untracked, g)
		}
	}
	if len(untracked) == 0 {
		return false, false
	}
	return e.adoptGuards(untracked)
}

// adoptGuards is checkGuards for untracked guards of one partition, whose stripes are locked.
func (e *Engine) adoptGuards(guards []*Guard) (broken, lost bool) {
	p := e.ks.Layout().In(guards[0].DB).Of(guards[0].Key)
	changed, unknown := e.watches.histories[p].check(guards)
	if changed || unknown {
		return true, unknown
	}

	// The history keeps changes that are rolled back, so an untracked guard would conflict with its own transaction
	// if that is retried.
	for _, g := range guards {
		if e.HasRoomForGuard(g.Key) {
			e.watches.add(g.GuardID, g.DB, g.Key, trackedGuard{ticket: g.ticket, partition: uint16(p)})
		}
	}
	return false, false
}
