package value

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// queue is a model of a stream whose entries groups read in order and acknowledge at random.
type queue struct {
	t      *testing.T
	r      *rand.Rand
	s      Stream
	ids    []StreamID
	groups []*queueGroup
}

type queueGroup struct {
	last    StreamID
	pending map[StreamID]int64 // when each was delivered
}

func newQueue(t *testing.T, seed uint64) *queue {
	_, s := newStream()
	s.lim.Entries = 4
	q := &queue{t: t, r: rand.New(rand.NewPCG(seed, 1)), s: s}
	for i := range 1 + q.r.IntN(3) {
		q.s.CreateGroup([]byte{byte(i)}, StreamID{}, 0).CreateConsumer([]byte("c"), 0)
		q.groups = append(q.groups, &queueGroup{pending: map[StreamID]int64{}})
	}
	return q
}

func (q *queue) group(i int) (*queueGroup, *StreamGroup) {
	g, _ := q.s.Group([]byte{byte(i)})
	return q.groups[i], g
}

// step adds, delivers, acknowledges or deletes something.
func (q *queue) step(now int64) {
	i := q.r.IntN(len(q.groups))
	m, g := q.group(i)
	switch q.r.IntN(12) {
	default:
		id := StreamID{uint64(now), 1}
		q.s.Append(id, [][]byte{[]byte("f"), []byte("v")})
		q.ids = append(q.ids, id)
	case 0, 1, 2, 3:
		for _, id := range q.ids {
			if id.Compare(m.last) > 0 {
				m.last, m.pending[id] = id, now
				g.Last = id
				g.Save()
				c, _ := g.Consumer([]byte("c"))
				c.Deliver(id, now, 1)
				break
			}
		}
	case 4, 5, 6, 7:
		for _, id := range q.ids {
			if _, there := m.pending[id]; there && q.r.IntN(3) > 0 {
				g.Acknowledge(id)
				delete(m.pending, id)
				break
			}
		}
	case 8:
		if len(q.ids) > 0 {
			at := q.r.IntN(len(q.ids))
			q.s.Delete(q.ids[at])
			q.ids = slices.Delete(q.ids, at, at+1)
		}
	case 9:
		if q.r.IntN(40) == 0 {
			c, _ := g.Consumer([]byte("c"))
			c.Delete()
			clear(m.pending)
			g.CreateConsumer([]byte("c"), now)
		}
	}
}

func (q *queue) referenced(id StreamID) bool {
	return slices.ContainsFunc(q.groups, func(g *queueGroup) bool {
		_, pending := g.pending[id]
		return pending || id.Compare(g.last) > 0
	})
}

// TestTheLongestIdleComeFirst compares with sorting all that is pending.
func TestTheLongestIdleComeFirst(t *testing.T) {
	seed := suite.Seed(t)
	q := newQueue(t, seed)
	for now := int64(1); now < 6000; now++ {
		q.step(now)
		if q.r.IntN(10) > 0 {
			continue
		}
		m, g := q.group(q.r.IntN(len(q.groups)))
		var want []StreamID
		for _, id := range q.ids {
			if _, pending := m.pending[id]; pending {
				want = append(want, id)
			}
		}
		slices.SortStableFunc(want, func(a, b StreamID) int { return cmp.Compare(m.pending[a], m.pending[b]) })
		before, most, next := now-int64(q.r.IntN(200)), q.r.IntN(5), int64(0)
		for i, id := range want {
			if m.pending[id] > before || most > 0 && i == most {
				want, next = want[:i], m.pending[id]
				break
			}
		}
		if got, then := g.Idle(before, most); !slices.Equal(got, want) || then != next {
			t.Fatalf("idle since %d: %v and then %d, want %v and %d", before, got, then, want, next)
		}
		if len(want) > 0 { // it is claimed
			c, _ := g.Consumer([]byte("c"))
			c.Deliver(want[0], now, 2)
			m.pending[want[0]] = now
		}
	}
}

// TestTrimmingLeavesWhatGroupsReferTo compares with looking at every entry.
func TestTrimmingLeavesWhatGroupsReferTo(t *testing.T) {
	seed := suite.Seed(t)
	for round := range uint64(20) {
		q := newQueue(t, seed+round)
		for now := int64(1); now < 600; now++ {
			q.step(now)
			if q.r.IntN(10) > 0 || len(q.ids) == 0 {
				continue
			}
			trim := StreamTrim{MaxLen: int64(q.r.IntN(len(q.ids) + 1))}
			if q.r.IntN(3) == 0 {
				trim = StreamTrim{ByID: true, MinID: q.ids[q.r.IntN(len(q.ids))]}
			}
			var stay, last []StreamID
			for i, id := range q.ids {
				goes := trim.ByID && id.Compare(trim.MinID) < 0 || !trim.ByID && int64(len(stay)+len(q.ids)-i) > trim.MaxLen
				if !goes || q.referenced(id) {
					stay = append(stay, id)
				}
				if trim.ByID && goes || !trim.ByID && int64(len(q.ids)-i) > trim.MaxLen {
					last = q.ids[i : i+1]
				}
			}
			if id, any := q.s.TrimEnd(&trim); any != (last != nil) || any && id != last[0] {
				t.Fatalf("%+v would end at %v %v, want %v", trim, id, any, last)
			}
			removed, _ := q.s.TrimUnreferenced(&trim, true)
			var left []StreamID
			for e := range q.s.Range(StreamID{}, MaxStreamID) {
				left = append(left, e.ID)
			}
			if !slices.Equal(left, stay) || int(removed) != len(q.ids)-len(stay) {
				t.Fatalf("%+v of %v left %v, want %v; removed %d", trim, q.ids, left, stay, removed)
			}
			q.ids = left
		}
	}
}

func BenchmarkIdle(b *testing.B) {
	_, s := newStream()
	g := s.CreateGroup([]byte("g"), StreamID{}, 0)
	c := g.CreateConsumer([]byte("c"), 0)
	for i := range 100_000 {
		id := StreamID{uint64(i + 1), 0}
		s.Append(id, [][]byte{[]byte("f"), fmt.Append(nil, i)})
		c.Deliver(id, int64(i), 1)
	}
	now := int64(100_000)
	for b.Loop() {
		ids, _ := g.Idle(now, 1)
		c.Deliver(ids[0], now, 2)
		now++
	}
}
