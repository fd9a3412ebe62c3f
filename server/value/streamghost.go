package value

import (
	"bytes"
	"encoding/binary"

	"github.com/cachedserver/cached/server/value/tree"
)

// Ghosts. What is pending of a consumer is a range of keys, which goes with him at
// once (tree.Cut); but each entry has another key in the order of the whole group,
// and those of one consumer lie all over it. They stay when he is deleted, as ghosts:
//
//	ghost = an entry under p whose consumer has no name under n
//	pending of the group = entries under p - ghosts
//
// Nobody sees them, they are charged nothing, and whoever delivers or acknowledges
// sweeps some of them away. So XGROUP DELCONSUMER takes O(log n), where deleting a
// million entries one by one took a second.

// sweptAtOnce is how many pending entries a sweep looks at.
const sweptAtOnce = 128

// alive tells whether there is a consumer of a number.
func (g *StreamGroup) alive(t *tree.Tree, consumer uint32) bool {
	if g.ghosts == 0 {
		return true
	}
	_, ok := t.Get(binary.BigEndian.AppendUint32(groupPrefix(nil, keyName, g.id), consumer))
	return ok
}

// sweep removes the ghost of an ID, which is about to change, and some others.
func (g *StreamGroup) sweep(id StreamID) {
	if g.ghosts > 0 { // this check is inlined
		g.sweepGhosts(id)
	}
}

func (g *StreamGroup) sweepGhosts(id StreamID) {
	t := g.s.groups()
	dead, last := make([]StreamID, 0, sweptAtOnce+1), StreamID{}
	if v, ok := t.Get(g.pendingKey(id)); ok && !g.alive(&t, pendingOf(v).owner) {
		dead = append(dead, id)
	}
	seen := 0
	for other, p := range g.eachUnder(&t, g.swept) {
		if seen++; seen > sweptAtOnce {
			last = other
			break
		}
		if other != id && !g.alive(&t, p.owner) {
			dead = append(dead, other)
		}
	}
	for _, d := range dead {
		if g.timed {
			v, _ := t.Get(g.pendingKey(d))
			t.Delete(g.timeKey(pendingOf(v).Time, d))
		}
		t.Delete(g.pendingKey(d))
	}
	saveTree(g.s.it, 1, &t)
	g.ghosts -= uint64(len(dead))
	g.swept = last
	g.Save()
}

// eachUnder yields all under p from an ID on, ghosts too.
func (g *StreamGroup) eachUnder(t *tree.Tree, from StreamID) func(yield func(StreamID, Pending) bool) {
	return func(yield func(StreamID, Pending) bool) {
		prefix := groupPrefix(nil, keyPending, g.id)
		c := t.Seek(g.pendingKey(from))
		for ; c.Valid() && bytes.HasPrefix(c.Key(), prefix); c.Next() {
			if !yield(idOfKey(c.Key()[len(prefix):]), pendingOf(c.Value())) {
				return
			}
		}
	}
}

// manyGhosts in a row are left behind by a search rather than a walk.
const manyGhosts = 64

// eachLive yields what is pending of all consumers from an ID on.
func (g *StreamGroup) eachLive(from StreamID) func(yield func(StreamID, Pending) bool) {
	return func(yield func(StreamID, Pending) bool) {
		t := g.s.groups()
		for more := true; more; from, more = g.nextLive(&t, from) {
			row := 0
			for id, p := range g.eachUnder(&t, from) {
				if g.alive(&t, p.owner) {
					if row = 0; !yield(id, p) {
						return
					}
				} else if row++; row == manyGhosts {
					from = id
					break
				}
			}
			if row < manyGhosts {
				return
			}
		}
	}
}

// nextLive returns the first ID from one on that is pending of any consumer.
func (g *StreamGroup) nextLive(t *tree.Tree, from StreamID) (next StreamID, ok bool) {
	for c := range g.EachConsumer {
		prefix := ownedPrefix(nil, g.id, c.id)
		at := t.Seek(from.appendKey(bytes.Clone(prefix)))
		if !at.Valid() || !bytes.HasPrefix(at.Key(), prefix) {
			continue
		}
		if id := idOfKey(at.Key()[len(prefix):]); !ok || id.Compare(next) < 0 {
			next, ok = id, true
		}
	}
	return next, ok
}
