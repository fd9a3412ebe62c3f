package tracking

import (
	"maps"
	"slices"
)

// INVALIDATETAG hides values without visiting them, so nothing can name the keys that it affects. The table
// therefore marks the keys whose value may have tags, and invalidates all of them for any tag.

// taggedCost is the approximate memory of a mark in bytes, besides the key's name.
const taggedCost = 32

// markTagged must be called with p.mu held.
func (tab *Table) markTagged(p *part, key []byte) {
	if _, marked := p.tagged[string(key)]; marked {
		return
	}
	if p.tagged == nil {
		p.tagged = make(map[string]struct{})
	}
	p.tagged[string(key)] = struct{}{}
	tab.count(0, 0, taggedCost+int64(len(key)))
}

// unmarkTagged must be called with p.mu held.
func (tab *Table) unmarkTagged(p *part, key string) {
	if _, marked := p.tagged[key]; marked {
		delete(p.tagged, key)
		tab.count(0, 0, -taggedCost-int64(len(key)))
	}
}

// TagsInvalidated invalidates the keys whose value may have tags, for the clients that reach the namespace of an
// invalidated tag. BCAST clients must drop all keys, because their reads are unknown.
func (tab *Table) TagsInvalidated(space string) {
	concerns := func(t *Tracker) bool { return t.client.Scope().Reaches(space) }
	for i := range tab.parts {
		p := &tab.parts[i]
		p.mu.Lock()
		keys := slices.Sorted(maps.Keys(p.tagged))
		p.mu.Unlock()

		for _, key := range keys {
			tab.tellReaders([]byte(key), 0, 0, concerns)
		}
	}

	if tab.n.Load() != 0 {
		tab.tellAll(func(t *Tracker) bool { return t.bcast && concerns(t) })
	}
}
