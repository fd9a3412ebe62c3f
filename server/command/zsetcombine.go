package command

import (
	"iter"
	"math"
	"slices"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// zsource is one operand: a sorted set, a set, whose members score 1, or nothing.
type zsource struct {
	item   store.Item // a copy: the view keeps only a few
	zset   *value.ZSet
	set    *value.Set
	weight float64
	count  bool // each score is 1
}

// open opens all operands, whose kinds were checked.
func (q *zsetQuery) open(c *Call) []*zsource {
	sources := make([]*zsource, len(q.keys))
	for i, key := range q.keys {
		s := &zsource{weight: 1, count: q.count}
		if q.weights != nil {
			s.weight = q.weights[i]
		}
		sources[i] = s
		it, kind, found := c.DB.ReadItem(key)
		if !found {
			c.Notify(NotifyKeyMiss, "keymiss", key)
			continue
		}
		if s.item = *it; kind == store.ZSet {
			s.zset = new(value.OpenZSet(&s.item, c.settings().zset()))
		} else {
			s.set = new(value.OpenSet(&s.item, c.settings().set()))
		}
	}
	return sources
}

func (s *zsource) len() int {
	switch {
	case s.zset != nil:
		return s.zset.Len()
	case s.set != nil:
		return s.set.Len()
	}
	return 0
}

// weigh returns a member's weighted score; 0 where it would be no number
// (infinity times 0).
func (s *zsource) weigh(score float64) float64 {
	if s.count {
		score = 1
	}
	if w := score * s.weight; !math.IsNaN(w) {
		return w
	}
	return 0
}

// score returns a member's weighted score, to be put together with another. It may
// be no number: as in Redis, that is for the aggregate to deal with.
func (s *zsource) score(m []byte) (float64, bool) {
	switch {
	case s.zset != nil:
		score, ok := s.zset.Score(m)
		if s.count {
			score = 1
		}
		return score * s.weight, ok
	case s.set != nil:
		return s.weight, s.set.Has(m)
	}
	return 0, false
}

func (s *zsource) each(yield func(m []byte, score float64) bool) {
	switch {
	case s.zset != nil:
		for m, score := range s.zset.Each {
			if !yield(m, s.weigh(score)) {
				return
			}
		}
	case s.set != nil:
		for m := range s.set.Each {
			if !yield(m, s.weigh(1)) {
				return
			}
		}
	}
}

// run computes the result, in the order of a sorted set.
func (q *zsetQuery) run(c *Call, op zsetOp) (found []scoredMember) {
	switch sources := q.open(c); op {
	case zsetUnion:
		found = q.union(sources)
	case zsetInter:
		found = collectScored(q.intersection(sources))
	case zsetDiff:
		found = collectScored(q.difference(sources))
	}
	slices.SortFunc(found, lessScored)
	return found
}

func collectScored(members iter.Seq2[[]byte, float64]) (all []scoredMember) {
	for m, score := range members {
		all = append(all, scoredMember{string(m), score})
	}
	return all
}

// sortBySize puts the operands in order from the smallest to the largest. In that order Redis puts
// scores together, which shows in the last digits of a sum.
func sortBySize(sources []*zsource) {
	slices.SortStableFunc(sources, func(a, b *zsource) int { return a.len() - b.len() })
}

func (q *zsetQuery) union(sources []*zsource) (found []scoredMember) {
	sortBySize(sources)
	at := map[string]int{}
	for _, s := range sources {
		for m, score := range s.each {
			if j, there := at[string(m)]; there {
				found[j].score = q.aggregate(found[j].score, score)
				continue
			}
			member := string(m)
			at[member] = len(found)
			found = append(found, scoredMember{member, score})
		}
	}
	return found
}

// intersection goes through the smallest operand and asks the others, only as far as its caller reads.
func (q *zsetQuery) intersection(sources []*zsource) iter.Seq2[[]byte, float64] {
	sortBySize(sources)
	return func(yield func([]byte, float64) bool) {
		sources[0].each(func(m []byte, score float64) bool {
			for _, s := range sources[1:] {
				other, there := s.score(m)
				if !there {
					return true
				}
				score = q.aggregate(score, other)
			}
			return yield(m, score)
		})
	}
}

// difference goes through the first operand and asks the others.
func (*zsetQuery) difference(sources []*zsource) iter.Seq2[[]byte, float64] {
	return func(yield func([]byte, float64) bool) {
		sources[0].each(func(m []byte, score float64) bool {
			for _, s := range sources[1:] {
				if _, there := s.score(m); there {
					return true
				}
			}
			return yield(m, score)
		})
	}
}
