package store

import (
	"maps"
	"sync"
	"sync/atomic"
)

// Prefixer detects the prefixes by which removals are grouped.
type Prefixer interface {
	// Prefix returns the prefix of a key, as a part of key or of buf.
	Prefix(buf, key []byte) []byte
	// Parent returns a prefix without its last segment.
	Parent(prefix []byte) []byte
}

const (
	maxRemovalPrefixes = 128
	maxChildren        = 16 // of a prefix, because its next segment may be an ID such as a user name
	reservedPerDepth   = 32 // numbers that each depth leaves to the shorter prefixes
	// removalPrefixBytes is the most that the names take.
	removalPrefixBytes = maxRemovalPrefixes * 128
)

// removalPrefixes numbers the prefixes of removed keys. A prefix that finds no room gets the number of its closest
// ancestor, or 0. No prefix is ever removed, so the number of a key never changes.
type removalPrefixes struct {
	mu  sync.Mutex // serializes additions; a leaf below the stripes
	now atomic.Pointer[prefixNumbers]
}

// prefixNumbers is immutable.
type prefixNumbers struct {
	numbers map[string]uint8
	list    []numberedPrefix
}

type numberedPrefix struct {
	name            string
	depth, children uint8
}

var noPrefixes = &prefixNumbers{numbers: map[string]uint8{"": 0}, list: []numberedPrefix{{}}}

func (t *removalPrefixes) load() *prefixNumbers {
	if n := t.now.Load(); n != nil {
		return n
	}
	return noPrefixes
}

// number returns the number of a prefix, and whether that is the prefix's own. If add is false, a prefix that
// could be added has no records yet, and the result is -1.
func (t *removalPrefixes) number(by Prefixer, prefix []byte, add bool) (number int, own bool) {
	if n, ok := t.load().numbers[string(prefix)]; ok {
		return int(n), true
	}
	parent, own := t.number(by, by.Parent(prefix), add)
	if !own {
		return parent, false
	}
	if now := t.load(); !now.admitsChild(parent) {
		if n, ok := now.numbers[string(prefix)]; ok { // another stripe has just taken the last place for it
			return int(n), true
		}
		return parent, false
	}
	if !add {
		return -1, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.load()
	if n, ok := old.numbers[string(prefix)]; ok {
		return int(n), true
	}
	if !old.admitsChild(parent) {
		return parent, false
	}
	name, n := string(prefix), len(old.list)
	next := &prefixNumbers{maps.Clone(old.numbers), append(old.list[:n:n], numberedPrefix{name: name, depth: old.list[parent].depth + 1})}
	next.numbers[name] = uint8(n)
	next.list[parent].children++
	t.now.Store(next)
	return n, true
}

func (n *prefixNumbers) admitsChild(parent int) bool {
	p := &n.list[parent]
	return len(n.list) < maxRemovalPrefixes-reservedPerDepth*int(p.depth) && (parent == 0 || p.children < maxChildren)
}
