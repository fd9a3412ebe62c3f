package meta

import (
	"errors"
	"testing"
)

func TestDesignateRejectsOutdatedProposals(t *testing.T) {
	s := New()
	s.ClusterID, s.Feature = "c", FeatureRelease6
	for _, id := range []NodeID{"a", "b"} {
		s.Nodes[id] = &Node{ID: id, Incarnation: 7, Version: FeatureRelease6}
	}
	s, err := Apply(s, Command{Kind: Designate, ID: "a", Generation: 7})
	if err != nil || s.Designated != (Designation{"a", 1}) {
		t.Fatalf("designated %v: %v", s.Designated, err)
	}
	for name, cmd := range map[string]Command{
		"old epoch":       {Kind: Designate, ID: "b", Generation: 7},
		"old incarnation": {Kind: Designate, ID: "b", Generation: 6, Epoch: 1},
		"unknown node":    {Kind: SetSentinelPort, ID: "c", Generation: 7, Port: 1},
	} {
		if _, err := Apply(s, cmd); !errors.Is(err, ErrStale) {
			t.Errorf("%s: got %v, want ErrStale", name, err)
		}
	}
	s.Feature = FeatureRelease5
	if _, err := Apply(s, Command{Kind: Designate, ID: "b", Generation: 7, Epoch: 1}); !errors.Is(err, ErrRefused) {
		t.Errorf("during an upgrade: got %v, want ErrRefused", err)
	}
}
