package meta

import "github.com/cachedserver/cached/internal/layout"

// Only returns the state of a cluster that has just the partitions of one kind, numbered from 0, and their replica
// count. The result is for reading: commands need the real numbers, which begin at first.
func (s *State) Only(kind layout.Kind) (only *State, first int) {
	if s.Cache.First == 0 && kind == layout.Durable {
		return s, 0
	}

	view, l := *s, s.Layout().Of(kind)
	first, end := l.First(), l.End()
	view.Cache, view.Partitions = Cache{}, s.Partitions[first:end]
	view.Anchors, view.Surplus = section(s.Anchors, first, end), section(s.Surplus, first, end)
	if kind == layout.Cache {
		view.Replicas, view.Split, view.Colocation = s.ReplicasOf(&Partition{Cache: true}), nil, Colocation{}
	}
	return &view, first
}

// section returns a range of a table that is indexed by partition, or nil if the range has only zeros.
func section[T comparable](table []T, first, end int) []T {
	var zero T
	part := table[min(first, len(table)):min(end, len(table))]
	for _, v := range part {
		if v != zero {
			return part
		}
	}
	return nil
}
