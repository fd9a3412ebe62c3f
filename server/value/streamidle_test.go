package value

import (
	"slices"
	"testing"
)

func TestLargeGroupAlwaysHasTimeIndex(t *testing.T) {
	_, s := newStream()
	g := s.CreateGroup([]byte("g"), StreamID{}, 0)
	kept, deleted := g.CreateConsumer([]byte("kept"), 0), g.CreateConsumer([]byte("deleted"), 0)
	expectIndexed := func(when string, want int) {
		t.Helper()
		groups := s.groups()
		if from, to := span(&groups, groupPrefix(nil, keyTime, g.id)); to-from != want {
			t.Fatalf("%s: %d entries are indexed, want %d", when, to-from, want)
		}
	}
	var want []StreamID
	for i := range indexFrom {
		expectIndexed("in a small group", 0)
		id, owner := StreamID{uint64(i + 1), 0}, deleted
		if i%1000 < 50 && i%2 == 1 {
			owner, want = kept, append(want, id)
		}
		s.Append(id, [][]byte{[]byte("f"), []byte("v")})
		owner.Deliver(id, int64(i), 1)
	}
	expectIndexed("before the first claim", indexFrom)
	deleted.Delete()
	expectIndexed("after deleting a consumer", indexFrom)
	ghost := StreamID{1, 0}
	kept.Deliver(ghost, indexFrom, 1)
	expectIndexed("after a sweep", g.Pending()+int(g.ghosts))
	want = append(want, ghost)
	for range 2 {
		if got, _ := g.Idle(indexFrom, 0); !slices.Equal(got, want) {
			t.Fatalf("idle entries: %v, want %v", got, want)
		}
		expectIndexed("after a claim", len(want))
	}
}
