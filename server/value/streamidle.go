package value

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/cachedserver/cached/server/value/tree"
)

// The time index (keys under u) orders a group's pending entries by their last delivery, for
// XREADGROUP CLAIM. It is built by the first claim, or when indexFrom entries are pending. Building it
// is therefore quick, and a group that acknowledges promptly and never claims does not pay for it.
//
// The index may contain ghosts and entries that the stream no longer has. Idle removes them as it
// passes them. The index is not charged, because replicas can differ in whether they have it.

// indexFrom is the number of pending entries at which a group gets its time index.
const indexFrom = 4096

// timeIndexVersion marks a group that has this index. Each release ignores the index of another version.
const timeIndexVersion = 2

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
	t := g.s.groups()
	prefix := groupPrefix(nil, keyTime, g.id)
	claimable := g.claimFilter(&t)
	var stale []rankRange
	passed := 0
	c := t.Seek(prefix)
	for ; c.Valid() && bytes.HasPrefix(c.Key(), prefix); c.Next() {
		at := int64(binary.BigEndian.Uint64(c.Key()[len(prefix):]) ^ 1<<63)
		id := idOfKey(c.Key()[len(prefix)+8:])
		if passed++; !claimable(id, binary.LittleEndian.Uint32(c.Value())) {
			stale = appendRank(stale, passed-1)
			continue
		}
		if at > before || most > 0 && len(ids) == most {
			next = at
			break
		}
		ids = append(ids, id)
	}
	for _, r := range slices.Backward(stale) {
		g.s.prune(0, func(t *tree.Tree, cut []byte) []byte {
			start, _ := t.Rank(prefix)
			return t.Cut(start+r.from, r.to-r.from, cut)
		})
	}
	return ids, next
}

// rankRange is the positions [from, to) in a time index.
type rankRange struct{ from, to int }

func appendRank(list []rankRange, rank int) []rankRange {
	if n := len(list); n > 0 && list[n-1].to == rank {
		list[n-1].to++
		return list
	}
	return append(list, rankRange{rank, rank + 1})
}

// claimFilter returns a function that reports whether an entry and its consumer still exist. It rejects
// trimmed entries and ghosts without a search, because one command can create any number of them.
func (g *StreamGroup) claimFilter(t *tree.Tree) func(id StreamID, owner uint32) bool {
	first, deleted := g.s.First(), map[uint32]bool{}
	return func(id StreamID, owner uint32) bool {
		if g.s.Len() == 0 || id.Compare(first) < 0 || deleted[owner] {
			return false
		}
		if !g.alive(t, owner) {
			deleted[owner] = true
			return false
		}
		return g.s.Has(id)
	}
}

// keepByTime builds the time index if the group has none.
func (g *StreamGroup) keepByTime() {
	if g.timed {
		return
	}
	g.s.prune(0, func(t *tree.Tree, cut []byte) []byte { // another release may have left an outdated index
		for _, kind := range []byte{keyOldTime, keyTime} {
			from, to := span(t, groupPrefix(nil, kind, g.id))
			cut = t.Cut(from, to-from, cut)
		}
		return cut
	})
	var keys, owners [][]byte
	for id, p := range g.EachPending(StreamID{}, nil) {
		keys, owners = append(keys, g.timeKey(p.Time, id)), append(owners, binary.LittleEndian.AppendUint32(nil, p.owner))
	}
	g.s.edit(0, func(t *tree.Tree) {
		for i, key := range keys {
			t.Put(key, owners[i])
		}
	})
	g.timed = true
	g.Save()
}
