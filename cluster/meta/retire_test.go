package meta

import (
	"errors"
	"testing"
)

func TestRetirement(t *testing.T) {
	stop := Command{Kind: Stop, ID: "e", Generation: 1}
	retire := Command{Kind: Retire, ID: "e", Generation: 1, Keep: 4}
	drain := Command{Kind: Drain, ID: "e"}
	join := func(incarnation uint64) Command {
		return Command{Kind: Join, Node: &Node{ID: "e", Incarnation: incarnation, Lineage: 1, Version: FeatureRelease6}}
	}
	for name, x := range map[string]struct {
		commands []Command
		state    NodeState
		err      error
	}{
		"a stopped node is drained":       {[]Command{stop, retire}, Draining, nil},
		"a running node is not":           {[]Command{retire}, Active, ErrStale},
		"too few nodes would remain":      {[]Command{{Kind: Drain, ID: "d"}, stop, retire}, Active, ErrStale},
		"a restart undoes it":             {[]Command{stop, retire, join(2)}, Active, nil},
		"a repeated join does not":        {[]Command{stop, retire, join(1)}, Draining, nil},
		"late commands are ignored":       {[]Command{join(2), stop, retire}, Active, ErrStale},
		"an operator's drain is kept":     {[]Command{stop, retire, drain, join(2)}, Draining, nil},
		"a node with a replica must stay": {[]Command{stop, retire, {Kind: Depart, ID: "e", Generation: 1}}, Draining, ErrStale},
	} {
		s, err := Apply(fiveOf(t, FeatureRelease6), Command{Kind: Many, Batch: x.commands})
		if got := s.Nodes["e"].State; got != x.state || !errors.Is(err, x.err) {
			t.Errorf("%s: got %s, %v; want %s, %v", name, got, err, x.state, x.err)
		}
	}
	if _, err := Apply(fiveOf(t, FeatureRelease5), stop); !errors.Is(err, ErrRefused) {
		t.Errorf("stop before all nodes are upgraded: %v", err)
	}
}
