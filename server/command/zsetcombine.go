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
	size   int64 // of the key, in bytes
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
		v, found := c.DB.Get(key)
		if !found {
			c.Notify(NotifyKeyMiss, "keymiss", key)
			continue
		}
		s.open(c, v)
	}
	return sources
}

// open makes v, a set or a sorted set, the operand.
func (s *zsource) open(c *Call, v store.Value) {
	if s.item, s.size = *c.DB.ItemOf(v), v.Size(); v.Kind() == store.ZSet {
		s.zset = new(value.OpenZSet(&s.item, c.settings().zset()))
	} else {
		s.set = new(value.OpenSet(&s.item, c.settings().set()))
	}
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

// product returns a member's weighted score, which may be NaN.
func (s *zsource) product(score float64) float64 {
	if s.count {
		score = 1
	}
	return float64(score * s.weight) // the conversion prevents fusion with a sum
}

// weigh returns a member's weighted score; 0 where it would be no number
// (infinity times 0).
func (s *zsource) weigh(score float64) float64 {
	if w := s.product(score); !math.IsNaN(w) {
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
		return s.product(score), ok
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
func (q *zsetQuery) run(c *Call, op zsetOp, sources []*zsource) (found []scoredMember) {
	switch op {
	case zsetUnion:
		found = q.union(c, sources)
	case zsetInter:
		found = c.collectScored(q.intersection(sources))
	case zsetDiff:
		found = c.collectScored(q.difference(sources))
	}
	sortScored(found)
	return found
}

func (c *Call) collectScored(members iter.Seq2[[]byte, float64]) (all []scoredMember) {
	var arena stringArena
	for m, score := range members {
		c.reserve(len(m) + perSliceElement)
		all = append(all, scoredMember{arena.copy(m), score})
	}
	return all
}

// sortBySize puts the operands in order from the smallest to the largest. In that order Redis puts
// scores together, which shows in the last digits of a sum.
func sortBySize(sources []*zsource) {
	slices.SortStableFunc(sources, func(a, b *zsource) int { return a.len() - b.len() })
}

func (q *zsetQuery) union(c *Call, sources []*zsource) (found []scoredMember) {
	sortBySize(sources)
	if canMerge(zsetUnion, sources) {
		return c.collectScored(func(yield func([]byte, float64) bool) { q.merge(zsetUnion, sources, yield) })
	}
	at := map[string]int{}
	var arena stringArena
	for i, s := range sources {
		for m, score := range s.each {
			if j, there := at[string(m)]; there {
				found[j].score = q.aggregate(found[j].score, score)
				continue
			}
			c.reserve(len(m) + perSliceElement + perMapElement)
			member := arena.copy(m)
			if i < len(sources)-1 {
				at[member] = len(found)
			}
			found = append(found, scoredMember{member, score})
		}
	}
	return found
}

// intersection goes through the smallest operand and asks the others, only as far as its caller reads.
func (q *zsetQuery) intersection(sources []*zsource) iter.Seq2[[]byte, float64] {
	sortBySize(sources)
	return func(yield func([]byte, float64) bool) {
		if canMerge(zsetInter, sources) {
			q.merge(zsetInter, sources, yield)
			return
		}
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
func (q *zsetQuery) difference(sources []*zsource) iter.Seq2[[]byte, float64] {
	return func(yield func([]byte, float64) bool) {
		if canMerge(zsetDiff, sources) {
			q.merge(zsetDiff, sources, yield)
			return
		}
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

// fillsInBulk reports whether fill builds most of the result by bulk construction, which is faster than run.
func fillsInBulk(op zsetOp, sources []*zsource) bool {
	const maxOperandBytes = 2 << 20 // a sorted set is charged up to twice what it takes in a batch
	var size int64
	for _, s := range sources {
		size += s.size
	}
	return size <= maxOperandBytes && (op != zsetUnion || canMerge(op, sources))
}

// fitsSorted reports whether the result is small enough to be sorted in temporary memory, which is
// faster than fill and gives a denser tree.
func fitsSorted(c *Call, sources []*zsource) bool {
	var size int64
	for _, s := range sources {
		size += s.size + int64(s.len())*(perSliceElement+perMapElement)
	}
	return size <= c.Budget.Limit(1)/4
}

// fill computes the same result as run directly in z, with a constant amount of temporary memory.
func (q *zsetQuery) fill(z *value.ZSet, op zsetOp, sources []*zsource) {
	add := func(m []byte, score float64) bool {
		old, there := z.Find(m)
		if there {
			score = q.aggregate(old, score)
		}
		z.SetFound(m, score, old, there)
		return true
	}
	switch op {
	case zsetUnion:
		sortBySize(sources)
		if canMerge(op, sources) {
			z.Fill(func(yield func([]byte, float64) bool) { q.merge(zsetUnion, sources, yield) })
			return
		}
		for _, s := range sources {
			s.each(add)
		}
	case zsetInter:
		z.Fill(q.intersection(sources))
	case zsetDiff:
		z.Fill(q.difference(sources))
	}
}

// buildZSet stores the sorted set that fill builds, and replies with its size. fill may read the
// old value of key.
func (c *Call) buildZSet(key []byte, event string, fill func(*value.ZSet)) {
	it := *c.DB.Scratch(key, store.ZSet, store.ListPack)
	it.Resize(value.EmptyPacked)
	z := value.NewZSet(&it, c.settings().zset())
	fill(&z)
	n := z.Len()
	if n == 0 {
		c.DB.Discard(&it)
		c.storeZSet(key, 0, nil, event)
		return
	}
	c.replaces(key, store.ZSet)
	c.DB.Adopt(key, &it)
	c.Notify(NotifyZSet, event, key)
	c.Out.Int(int64(n))
}
