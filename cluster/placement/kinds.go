package placement

import (
	"maps"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

// Each kind of partition is planned as if it were a cluster of its own. The kinds meet only in the room of the nodes.

// kindsIn returns the kinds of which the cluster has partitions.
func kindsIn(s *meta.State) []layout.Kind { return layout.Kinds[:1+oneIf(s.Cache.First != 0)] }

func plannerFor(s *meta.State, o *Observations, kind layout.Kind) *planner {
	s, o = ofKind(s, o, kind)
	return &planner{state: s, seen: o, fills: map[NodeID]int{}, assigned: map[int]NodeID{}}
}

// ofKind returns the metadata and the observations of one kind, with its partitions numbered from 0.
func ofKind(s *meta.State, o *Observations, kind layout.Kind) (*meta.State, *Observations) {
	only, first := s.Only(kind)
	if only == s {
		return s, o
	}

	seen, end := *o, first+len(only.Partitions)
	seen.first, seen.small = first, smallNodes(s)
	if durable := s.DurablePartitions(); len(durable) == 1 {
		seen.sole = durable[0]
	}
	seen.Partitions, seen.Affinities = between(o.Partitions, first, end), between(o.Affinities, first, end)
	seen.Stalled = renumber(o.Stalled, first, end)
	m := &seen.Memory
	m.Pinned, m.Stored, m.QuotaNeeds = renumber(m.Pinned, first, end), renumber(m.Stored, first, end), renumber(m.QuotaNeeds, first, end)

	// Cached keys make way for a durable replica, unless the node evicts nothing for a rebuild.
	m.Room = maps.Clone(m.Room)
	for p, part := range s.All() {
		for _, r := range part.Replicas {
			if room, reported := m.Room[r.Node]; reported && (p < first || p >= end && room.KeepsKeys) && !s.Dead(&r) {
				m.Room[r.Node] = room.without(o.Memory.Stored[p])
			}
		}
	}
	if kind == layout.Cache {
		seen.judgeForCache(only)
	}
	return only, &seen
}

// without returns the room that remains beside other data.
func (r Room) without(bytes int64) Room {
	for _, limit := range []*int64{&r.Capacity, &r.Ceiling, &r.Usable} {
		if *limit > 0 {
			*limit = max(*limit-bytes, headroomShare) // 0 would mean no limit
		}
	}
	return r
}

func between[T any](table []T, first, end int) []T {
	return table[min(first, len(table)):min(end, len(table))]
}

func renumber[T any](table map[int]T, first, end int) map[int]T {
	if table == nil {
		return nil
	}
	section := map[int]T{}
	for p, v := range table { // order: fills a map
		if p >= first && p < end {
			section[p-first] = v
		}
	}
	return section
}

// insertAt copies the entries of one kind into a table of the given size, which stays nil until a kind has entries.
func insertAt[T any](table []T, size, first int, entries []T) []T {
	if entries != nil {
		table = append(table, make([]T, size-len(table))...)
		copy(table[first:], entries)
	}
	return table
}
