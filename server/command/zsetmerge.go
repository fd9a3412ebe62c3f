package command

import "github.com/cachedserver/cached/server/value"

const (
	// maxMerged limits the operands of a merge, because each step looks at all of them.
	maxMerged = 4
	// maxMergeRatio is the ratio of operand sizes above which lookups are cheaper than a merge.
	maxMergeRatio = 4
)

// canMerge reports whether op can merge its operands in hash order, and gains by doing so.
func canMerge(op zsetOp, sources []*zsource) bool {
	if len(sources) > maxMerged {
		return false
	}
	for _, s := range sources {
		if n := s.len(); n > 0 && !value.HasHashOrder(&s.item) || op != zsetUnion && n > maxMergeRatio*sources[0].len() {
			return false
		}
	}
	return true
}

// merge yields the result of op. It aggregates scores in the order of the sources.
func (q *zsetQuery) merge(op zsetOp, sources []*zsource, yield func([]byte, float64) bool) {
	var all [maxMerged]value.HashCursor
	cursors := all[:len(sources)]
	for i, s := range sources {
		if s.zset != nil {
			cursors[i].OpenZSet(s.zset)
		} else if s.set != nil {
			cursors[i].OpenSet(s.set)
		}
	}
	if op == zsetUnion {
		q.mergeUnion(sources, cursors, yield)
	} else {
		q.mergeFirst(op == zsetInter, sources, cursors, yield)
	}
	for i := range cursors {
		cursors[i].Close()
	}
}

func (q *zsetQuery) mergeUnion(sources []*zsource, cursors []value.HashCursor, yield func([]byte, float64) bool) {
	for {
		first := -1
		for i := range cursors {
			if cursors[i].Valid && (first < 0 || cursors[i].Compare(&cursors[first]) < 0) {
				first = i
			}
		}
		if first < 0 {
			return
		}
		lowest := &cursors[first]
		score := sources[first].weigh(lowest.Score)
		for i := first + 1; i < len(cursors); i++ {
			if cursors[i].SkipTo(lowest) {
				score = q.aggregate(score, sources[i].weigh(cursors[i].Score))
				cursors[i].Next()
			}
		}
		if !yield(lowest.Member, score) {
			return
		}
		lowest.Next()
	}
}

// mergeFirst yields the members of the first source that are in all others if shared is set, or else in none.
func (q *zsetQuery) mergeFirst(shared bool, sources []*zsource, cursors []value.HashCursor, yield func([]byte, float64) bool) {
members:
	for first := &cursors[0]; first.Valid; first.Next() {
		score := sources[0].weigh(first.Score)
		for i := 1; i < len(cursors); i++ {
			if cursors[i].SkipTo(first) != shared {
				continue members
			}
			if shared {
				score = q.aggregate(score, sources[i].product(cursors[i].Score))
			}
		}
		if !yield(first.Member, score) {
			return
		}
	}
}
