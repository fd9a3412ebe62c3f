package shard

import (
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/server/engine"
)

// A key that is older than its mirror has a copy and no mark. If its first change shortens its life, the new mark
// expires with it (markExpiry), and after an outage nothing would tell that the copy is to go. A new key with a short
// life looks the same once it is written, so keys are looked at before the write. The mirror sweeps after such a change.
//
// Each replica finds this out for itself, and no snapshot holds it: replicas of all releases keep the same marks.

// unmarkedKeys is what a replica knows of writes to such keys.
type unmarkedKeys struct {
	shortened atomic.Uint64 // order of the last change that may have shortened the life of one

	mu      sync.Mutex
	written bool                // guarded by mu; the entry at hand has written to one
	created map[uint64]struct{} // guarded by mu; hashes of the keys that it has created: they get their marks at its end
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
func (u *unmarkedKeys) noteShortLived(order uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.written {
		u.shortened.Store(order)
	}
}

// beginEntry forgets the writes of the entry before.
func (u *unmarkedKeys) beginEntry() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.written, u.created = false, nil
}
