package route

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/store"
)

// This file samples the key prefixes of transactions, from which the cluster proposes colocation rules.

// These limit the work for one sample.
const (
	maxSampledKeys     = 1024
	maxSampledPrefixes = 64
)

// prefixSample collects the prefixes of the steps of a request that use several hash slots.
type prefixSample struct {
	layout   layout.Layout
	prefixes [][]byte // they point into text
	text     []byte
	keys     int

	cache *store.Keyspace // set in an evictable database, whose cached keys must spread over all partitions

	// These fields describe the current step.
	first int // its first index in prefixes
	group int // of its previous key, or -1
	spans bool
}

func (s *prefixSample) reset(l layout.Layout) {
	*s = prefixSample{layout: l, cache: s.cache, prefixes: s.prefixes[:0], text: s.text[:0], group: -1}
}

func (s *prefixSample) addKeys(keys ...[]byte) {
	for _, key := range keys[:min(len(keys), maxSampledKeys-s.keys)] {
		group := s.layout.Group(key)
		s.keys, s.group, s.spans = s.keys+1, group, s.spans || s.group >= 0 && s.group != group
		switch {
		case s.layout.Rules().Match(key):
		case s.cache == nil || s.cache.PrefixProtects(key):
			s.addPrefix(layout.NarrowPrefix(key))
		default: // no rule is proposed for it, so frequent transactions postpone the split
			s.addPrefix(nil)
		}
	}
}

// addAnyKey records a call that no rule can confine to one partition.
func (s *prefixSample) addAnyKey() {
	s.spans = true
	s.addPrefix(nil)
}

func (s *prefixSample) addPrefix(prefix []byte) {
	if s.layout.Kind() == layout.Cache {
		prefix = []byte(meta.CacheKeys)
	}
	if len(s.prefixes) < maxSampledPrefixes && !slices.ContainsFunc(s.prefixes[s.first:], func(p []byte) bool { return bytes.Equal(p, prefix) }) {
		s.text = append(s.text, prefix...)
		s.prefixes = append(s.prefixes, s.text[len(s.text)-len(prefix):])
	}
}

func (s *prefixSample) endStep() {
	if !s.spans {
		s.prefixes = s.prefixes[:s.first]
	}
	s.first, s.group, s.spans = len(s.prefixes), -1, false
}

// isAtomic reports whether a call would lock its partitions if its keys were in several.
func (rt *Router) isAtomic(c *engine.Call) bool {
	switch cmd := c.Cmd; {
	case cmd.OneKey() != 0 && cmd.Apart == nil || cmd.Is(command.AllKeys):
		return false
	case scatter.Splits(cmd):
		_, strict := StrictKey(c.StrictKeys, cmd, c.Args)
		return strict && cmd.Is(command.Write)
	}
	return true
}

// countRouted samples a command on the cluster port. Its keys share a slot, so the first stands for all.
func (rt *Router) countRouted(c *engine.Call) {
	if weight := rt.demand.Routed.Sample(); weight != 0 {
		if c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0]); len(c.Keys) > 0 {
			rt.demand.Routed.Count(weight, layout.NarrowPrefix(c.Keys[0]))
		}
	}
}
