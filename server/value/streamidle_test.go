package value

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/server/value/tree"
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

// The layout of 0.4.0, which must not follow changes to the constants of this release.
const (
	releasedTimeKey = 't'
	releasedFlagAt  = 56
	releasedTimed   = 1
)

// patched copies a stream as a cross-partition RENAME does.
func patched(t *testing.T, from *item) Stream {
	t.Helper()
	it, _ := newStream()
	patch, _ := AppendElements(nil, from, 0, 1<<20)
	if !ApplyPatch(it, patch) || !FinishPatch(it, from.Payload()) {
		t.Fatal("the patch was refused")
	}
	return OpenStream(it, &StreamLimits{Entries: 100, Bytes: 4096})
}

func TestTimeIndexIsCompatibleWithRelease040(t *testing.T) {
	name, a, b := []byte("g"), StreamID{1, 0}, StreamID{2, 0}
	expectIgnoredBy040 := func(g *StreamGroup) {
		t.Helper()
		groups := g.s.groups()
		if v, _ := groups.Get(groupKey(name)); len(v) != releasedFlagAt+1 || v[releasedFlagAt] == releasedTimed {
			t.Fatalf("0.4.0 would misread the group %x", v)
		}
		if from, to := span(&groups, groupPrefix(nil, releasedTimeKey, g.id)); from != to {
			t.Fatalf("0.4.0 would build its index on top of %d keys", to-from)
		}
	}
	for _, flag := range []byte{0, releasedTimed} {
		it, s := newStream()
		g := s.CreateGroup(name, StreamID{}, 0)
		consumer := g.CreateConsumer([]byte("c"), 0)
		for i, id := range []StreamID{a, b} {
			s.Append(id, [][]byte{[]byte("f"), []byte("v")})
			consumer.Deliver(id, int64(10+10*i), 1)
		}
		g.Idle(0, 0)
		expectIgnoredBy040(g)

		// 0.4.0 delivers a again and saves the group, with or without an index of its own.
		g.timed = false
		consumer.Deliver(a, 30, 2)
		s.edit(0, func(groups *tree.Tree) {
			v, _ := groups.Get(groupKey(name))
			groups.Put(groupKey(name), append(slices.Clone(v[:releasedFlagAt]), flag))
			if flag == releasedTimed {
				groups.Put(append([]byte{releasedTimeKey}, g.timeKey(20, b)[1:]...), nil)
				groups.Put(append([]byte{releasedTimeKey}, g.timeKey(30, a)[1:]...), nil)
			}
		})

		copied := patched(t, it)
		g, _ = copied.Group(name)
		if got, _ := g.Idle(30, 0); !slices.Equal(got, []StreamID{b, a}) {
			t.Errorf("flag %d: idle entries are %v, want %v before %v", flag, got, b, a)
		}
		expectIgnoredBy040(g)
	}
}
