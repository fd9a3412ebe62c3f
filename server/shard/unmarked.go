package shard

import (
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/server/engine"
)

// A key that is older than its mirror has a copy and no mark. If its first change shortens its life, the new mark
// expires with it (markExpiry), and after an outage nothing would tell that the copy is to go. A new key with a short
// life looks the same once it is written, so keys are looked at before the write. The mirror sweeps if such a key has
// expired before its change was sent.
//
// Each replica finds this out for itself, and no snapshot holds it: replicas of all releases keep the same marks.

// unmarkedKeys is what a replica knows of writes to such keys.
type unmarkedKeys struct {
	mu      sync.Mutex
	written bool                // guarded by mu; the entry at hand has written to one
	created map[uint64]struct{} // guarded by mu; hashes of the keys that it has created: they get their marks at its end

	// Changes that may have shortened the life of one, guarded by mu. They are added to newer, which becomes older
	// when all mirrors have confirmed that.
	older, newer shortLives
}

// shortLives sums up some changes.
type shortLives struct {
	order    uint64 // of the last; 0: there is none
	earliest int64  // ms; when the first of their keys expires
}

// findUnmarked looks at the keys of a write that is about to run. Their stripes are locked.
func (l *Log) findUnmarked(c *engine.Call) {
	c.Cmd.EachChanged(c.Args, func(key []byte) {
		pt := &l.parts[l.partOf(key)]
		if !pt.mirrored(key) {
			return
		}
		if _, marked := c.DB.Mark(key); !marked {
			_, exists := c.DB.Peek(key)
			pt.unmarked.noteWrite(xxhash.Sum64(key)+uint64(c.DB.Index()), exists)
		}
	})
}

func (u *unmarkedKeys) noteWrite(hash uint64, exists bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if exists {
		_, created := u.created[hash]
		u.written = u.written || !created
		return
	}
	if u.created == nil {
		u.created = map[uint64]struct{}{}
	}
	u.created[hash] = struct{}{}
}

// noteShortLived is told of a change that gives a key its first mark, and a short life.
func (u *unmarkedKeys) noteShortLived(order uint64, expireAt int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.written {
		return
	}
	if u.newer.order != 0 {
		expireAt = min(expireAt, u.newer.earliest)
	}
	u.newer = shortLives{order, expireAt}
}

// confirm is told that all mirrors have the changes up to one.
func (u *unmarkedKeys) confirm(order uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for u.older.order <= order && u.older.order+u.newer.order != 0 {
		u.older, u.newer = u.newer, shortLives{}
	}
}

// expired returns the order of the last change whose key may have expired by now; 0: there is none.
func (u *unmarkedKeys) expired(now int64) (order uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range []shortLives{u.older, u.newer} {
		if s.earliest <= now {
			order = max(order, s.order)
		}
	}
	return order
}

// beginEntry forgets the writes of the entry before.
func (u *unmarkedKeys) beginEntry() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.written, u.created = false, nil
}
