package meta

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
)

func mustApply(t *testing.T, s *State, batch ...Command) *State {
	t.Helper()
	s, err := Apply(s, Command{Kind: Many, Batch: batch})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// cacheState returns a cluster whose database 1 was switched to a running cache.
func cacheState(t *testing.T) *State {
	t.Helper()
	s, _ := sealedState(t)
	s = mustApply(t, s, Command{Kind: AbortSplit, Attempt: 1})
	begin := Command{Kind: BeginSwitch, Attempt: 1, Databases: []int{1}}
	if _, err := Apply(s, begin); err == nil {
		t.Fatal("a switch began before the upgrade")
	}
	s.Feature, s.Anchors = FeatureRelease12, []NodeID{"b"}
	return mustApply(t, s, begin, Command{Kind: CommitColocation, Attempt: 1}, Command{Kind: Recreate, Cache: true, Table: [][]NodeID{{"a", "b"}}})
}

func TestSwitchRecordsWhichAttemptEmptiedADatabase(t *testing.T) {
	before := cacheState(t)
	s := mustApply(t, before, Command{Kind: BeginSwitch, Attempt: 2, Databases: []int{1}}, Command{Kind: AbortColocation, Attempt: 2},
		Command{Kind: BeginSwitch, Attempt: 3, Databases: []int{3, 2, 3}}, Command{Kind: CommitColocation, Attempt: 3})
	if e := s.Colocation.Emptied; !slices.Equal(s.Cache.Databases, []int{1, 2, 3}) || e[1] != 1 || e[2] != 3 || e[3] != 3 || s.Colocating() {
		t.Errorf("got %+v and %+v", s.Cache, s.Colocation)
	}
	if len(before.Colocation.Emptied) != 1 || len(before.Cache.Databases) != 1 || len(s.Anchors) != len(s.Partitions) {
		t.Errorf("the earlier state has changed, or the anchors were not extended: %+v, %v", before.Colocation, s.Anchors)
	}
	if _, err := Apply(s, Command{Kind: BeginSwitch, Attempt: 4, Databases: []int{0}}); err == nil {
		t.Error("database 0 may switch")
	}
}

func TestCacheSplitsIntoItsNextEpoch(t *testing.T) {
	sealed := mustApply(t, cacheState(t), Command{Kind: BeginSplit, Cache: true, Attempt: 1})
	commit := Command{Kind: CommitSplit, Cache: true, Attempt: 1, ID: "a"}
	for _, r := range sealed.CachePartitions()[0].Replicas {
		commit.LogEnds = append(commit.LogEnds, LogEnd{Node: r.Node, Generation: r.Generation, Term: 2, Index: 9})
	}
	if _, err := Apply(sealed, Command{Kind: BeginSplit, Attempt: 2}); err == nil {
		t.Error("both kinds split at once")
	}
	if _, err := Apply(mustApply(t, sealed, Command{Kind: Reset, Cache: true, Epoch: 1}), commit); err == nil {
		t.Error("an emptied cache was split")
	}

	s := mustApply(t, sealed, commit)
	if len(s.CachePartitions()) != layout.SplitCount || !s.CanSplit() || s.Anchor(0) != "b" || len(s.Anchors) != len(s.Partitions) {
		t.Fatalf("%d cache partitions, durable split %+v, anchors %v", len(s.CachePartitions()), s.Split, s.Anchors)
	}
	for i, part := range s.CachePartitions() {
		if r := part.Find("b"); !part.Cache || part.Epoch != 2 || r == nil || s.Dead(r) || r.Generation != s.Cache.Split.Child(s.Cache.First+i, "b") || r.Generation > s.Generation {
			t.Errorf("child %d: %+v", i, part)
		}
	}
}
