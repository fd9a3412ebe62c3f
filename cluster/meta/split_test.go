package meta

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"
)

// sealedState returns three replicas and a spare node during attempt 1, and the command that commits the attempt.
func sealedState(t *testing.T) (*State, Command) {
	t.Helper()
	setup := []Command{{Kind: Born, Birth: &Birth{ClusterID: "c", Partitions: 16, Replicas: 3, Unsplit: true}}}
	for _, id := range []NodeID{"a", "b", "c", "spare"} {
		setup = append(setup, Command{Kind: Join, Node: &Node{ID: id, Incarnation: 1, Lineage: 1, Version: FeatureRelease8}})
	}
	s, err := Apply(New(), Command{Kind: Many, Batch: append(setup,
		Command{Kind: CreatePartitions, Table: [][]NodeID{{"a", "b", "c"}}}, Command{Kind: BeginSplit, Attempt: 1})})
	if err != nil {
		t.Fatal(err)
	}
	commit := Command{Kind: CommitSplit, Attempt: 1, ID: "a"}
	for _, r := range s.Partitions[0].Replicas {
		commit.LogEnds = append(commit.LogEnds, LogEnd{Node: r.Node, Generation: r.Generation, Term: 2, Index: 90})
	}
	return s, commit
}

func TestSplitGivesEveryChildNewReplicasOnTheSameNodes(t *testing.T) {
	before, commit := sealedState(t)
	commit.Anchors = slices.Repeat([]NodeID{"a"}, 16)
	s, err := Apply(before, Command{Kind: Many, Batch: []Command{{Kind: SetScripts, Names: map[string]string{"sha": "return 1"}}, commit}})
	if err != nil || len(s.Partitions) != 16 || s.CanSplit() || s.Splitting() {
		t.Fatalf("%d partitions, split %+v, error %v", len(s.Partitions), s.Split, err)
	}
	used := map[uint64]bool{}
	for p, part := range s.Partitions {
		for _, parent := range before.Partitions[0].Replicas {
			r := part.Find(parent.Node)
			if r == nil || part.Epoch != 2 || s.Anchor(p) != "a" || s.Dead(r) || used[r.Generation] || r.Generation <= before.Generation ||
				r.Generation > s.Generation || r.Generation != s.Split.Child(p, r.Node) {
				t.Fatalf("partition %d: %+v", p, part)
			}
			used[r.Generation] = true
		}
	}
	if read, err := Read(bytes.NewReader(snapshotOf(s))); err != nil || !reflect.DeepEqual(read.Split, s.Split) {
		t.Errorf("a snapshot does not keep the split: %v", err)
	}
	for _, late := range []Command{commit, {Kind: AbortSplit, Attempt: 1}, {Kind: BeginSplit, Attempt: 2}} {
		if _, err := Apply(s, late); err == nil {
			t.Errorf("%s was accepted after the split", late.Kind)
		}
	}
}

func TestSplitCannotCommitAfterADisturbance(t *testing.T) {
	for name, c := range map[string]Command{
		"abort":           {Kind: AbortSplit, Attempt: 1},
		"durable restart": {Kind: Join, Node: &Node{ID: "b", Incarnation: 2, Lineage: 1, Version: FeatureRelease8}},
		"spare's restart": {Kind: Join, Node: &Node{ID: "spare", Incarnation: 2, Lineage: 2, Version: FeatureRelease8}},
		"new member":      {Kind: Join, Node: &Node{ID: "new", Incarnation: 1, Lineage: 1, Version: FeatureRelease8}},
		"new replica":     {Kind: Assign, Epoch: 1, ID: "spare"},
		"failed replica":  {Kind: Rebuild, ID: "a", Generation: 1},
		"shutdown":        {Kind: Stop, ID: "c", Generation: 1},
	} {
		s, commit := sealedState(t)
		s, err := Apply(s, c)
		if err != nil || s.Splitting() {
			t.Fatalf("%s: pending %t, error %v", name, s.Splitting(), err)
		}
		s, _ = Apply(s, Command{Kind: BeginSplit, Attempt: 2})
		if _, err := Apply(s, commit); !errors.Is(err, ErrStale) {
			t.Errorf("%s: the commit returned %v", name, err)
		}
	}
}

func TestSplitRequiresEqualLogs(t *testing.T) {
	for name, spoil := range map[string]func(*LogEnd){
		"index": func(e *LogEnd) { e.Index-- }, "term": func(e *LogEnd) { e.Term++ }, "replica": func(e *LogEnd) { e.Generation = 99 },
	} {
		s, commit := sealedState(t)
		spoil(&commit.LogEnds[2])
		if _, err := Apply(s, commit); !errors.Is(err, ErrRefused) {
			t.Errorf("another %s: the commit returned %v", name, err)
		}
	}
}
