package pubsub

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/protocol/pack"
)

// entryBytes is the approximate memory of a table entry, excluding its name.
const entryBytes = 64

// table holds the subscriber counts of one other node. It has one writer and many readers.
type table struct {
	counts   [kinds]counts
	patterns atomic.Pointer[func() []string] // lists the patterns once; replaced when they change
}

// counts maps names to subscriber counts. It is striped so that listing it does not stall the writer.
type counts struct {
	stripes      [audienceLocks]countStripe
	n, nameBytes atomic.Int64
}

type countStripe struct {
	mu     sync.Mutex
	byName map[string]int // guarded by mu; no count is zero
}

// apply stores the entries of an update and reports whether they were well formed.
func (t *table) apply(u *pack.Reader) bool {
	patternsChanged := false
	for u.More() {
		k, name, n := Kind(u.Byte()), u.Bytes(), u.Uvarint()
		if u.Bad || k >= kinds || n > math.MaxInt32 {
			return false
		}
		t.counts[k].set(name, int(n))
		patternsChanged = patternsChanged || k == Patterns
	}
	if patternsChanged {
		list := sync.OnceValue(t.counts[Patterns].names)
		t.patterns.Store(&list)
	}
	return true
}

// names returns the names that have subscribers. The caller must not modify the result.
func (t *table) names(k Kind) []string {
	if k != Patterns {
		return t.counts[k].names()
	}
	if list := t.patterns.Load(); list != nil {
		return (*list)()
	}
	return nil
}

// memory returns the approximate size of the entries. t may be nil.
func (t *table) memory() (bytes int64) {
	if t == nil {
		return 0
	}
	for k := range kinds {
		bytes += t.counts[k].n.Load()*entryBytes + t.counts[k].nameBytes.Load()
	}
	return bytes
}

func (c *counts) stripe(name []byte) *countStripe {
	return &c.stripes[xxhash.Sum64(name)%audienceLocks]
}

func (c *counts) get(name []byte) int {
	s := c.stripe(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byName[string(name)]
}

func (c *counts) set(name []byte, n int) {
	s := c.stripe(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	before := len(s.byName)
	switch {
	case n == 0:
		if delete(s.byName, string(name)); len(s.byName) == 0 {
			s.byName = nil // a map does not shrink
		}
	case s.byName == nil:
		s.byName = map[string]int{string(name): n}
	default:
		s.byName[string(name)] = n
	}
	added := int64(len(s.byName) - before)
	c.n.Add(added)
	c.nameBytes.Add(added * int64(len(name)))
}

func (c *counts) names() []string {
	names := make([]string, 0, c.n.Load())
	for i := range c.stripes {
		s := &c.stripes[i]
		s.mu.Lock()
		names = slices.AppendSeq(names, maps.Keys(s.byName))
		s.mu.Unlock()
	}
	return names
}
