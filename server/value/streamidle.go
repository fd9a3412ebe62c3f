package value

import (
	"bytes"
	"encoding/binary"

	"github.com/cachedserver/cached/server/value/tree"
)

// The longest idle first. Consumers that claim what others did not acknowledge ask again and again
// for what was delivered long ago. From the first time on their group's pending entries are kept by
// time, too; a group from which nobody claims in this way pays nothing for it:
//
//	under t = entries under p that have a consumer, except some that the stream has no more
//
// That is made anew after a consumer was deleted with pending entries, which takes O(n). It is
// charged nothing, as not all replicas have it.

// timeKey is where a pending entry is in the order of time.
func (g *StreamGroup) timeKey(at int64, id StreamID) []byte {
	key := groupPrefix(make([]byte, 0, 32), keyTime, g.id)
	return id.appendKey(binary.BigEndian.AppendUint64(key, uint64(at)^1<<63))
}

// Idle returns entries that are pending and were delivered last at or before a time, the longest
// idle first, and at most so many if most is above 0. When there are others, next is when the first
// of them was delivered; else it is 0.
func (g *StreamGroup) Idle(before int64, most int) (ids []StreamID, next int64) {
	g.keepByTime()
	var gone [][]byte
	t := g.s.groups()
	prefix := groupPrefix(nil, keyTime, g.id)
	c := t.Seek(prefix)
	for ; c.Valid() && bytes.HasPrefix(c.Key(), prefix); c.Next() {
		at := int64(binary.BigEndian.Uint64(c.Key()[len(prefix):]) ^ 1<<63)
		id := idOfKey(c.Key()[len(prefix)+8:])
		if !g.s.Has(id) {
			gone = append(gone, bytes.Clone(c.Key()))
			continue
		}
		if at > before || most > 0 && len(ids) == most {
			next = at
			break
		}
		ids = append(ids, id)
	}
	if len(gone) > 0 {
		g.s.edit(0, func(t *tree.Tree) {
			for _, key := range gone {
				t.Delete(key)
			}
		})
	}
	return ids, next
}

// keepByTime puts what is pending under t, too, if it is not there yet.
func (g *StreamGroup) keepByTime() {
	if g.timed {
		return
	}
	const atOnce = 1000
	keys := make([][]byte, 0, atOnce)
	for from, more := (StreamID{}), true; more; keys = keys[:0] {
		more = false
		for id, p := range g.EachPending(from, nil) {
			if more = len(keys) == atOnce; more {
				from = id
				break
			}
			keys = append(keys, g.timeKey(p.Time, id))
		}
		g.s.edit(0, func(t *tree.Tree) {
			for _, key := range keys {
				t.Put(key, nil)
			}
		})
	}
	g.timed = true
	g.Save()
}
