package placement

import (
	"errors"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestRetirement(t *testing.T) {
	stop := meta.Command{Kind: meta.Stop, ID: "e", Generation: 1}
	retire := meta.Command{Kind: meta.Retire, ID: "e", Generation: 1, Keep: 4}
	drain := meta.Command{Kind: meta.Drain, ID: "e"}
	join := func(incarnation uint64) meta.Command {
		return meta.Command{Kind: meta.Join, Node: &meta.Node{ID: "e", Incarnation: incarnation, Lineage: 1, Version: meta.OldestProtocol}}
	}
	for name, x := range map[string]struct {
		commands []meta.Command
		state    meta.NodeState
		err      error
	}{
		"a stopped node is drained":       {[]meta.Command{stop, retire}, meta.Draining, nil},
		"a running node is not":           {[]meta.Command{retire}, meta.Active, meta.ErrStale},
		"too few nodes would remain":      {[]meta.Command{{Kind: meta.Drain, ID: "d"}, stop, retire}, meta.Active, meta.ErrStale},
		"a restart undoes it":             {[]meta.Command{stop, retire, join(2)}, meta.Active, nil},
		"a repeated join does not":        {[]meta.Command{stop, retire, join(1)}, meta.Draining, nil},
		"late commands are ignored":       {[]meta.Command{join(2), stop, retire}, meta.Active, meta.ErrStale},
		"an operator's drain is kept":     {[]meta.Command{stop, retire, drain, join(2)}, meta.Draining, nil},
		"a node with a replica must stay": {[]meta.Command{stop, retire, {Kind: meta.Depart, ID: "e", Generation: 1}}, meta.Draining, meta.ErrStale},
	} {
		s, err := meta.Apply(fiveOf(t, meta.OldestProtocol), meta.Command{Kind: meta.Many, Batch: x.commands})
		if got := s.Nodes["e"].State; got != x.state || !errors.Is(err, x.err) {
			t.Errorf("%s: got %s, %v; want %s, %v", name, got, err, x.state, x.err)
		}
	}
	if _, err := meta.Apply(fiveOf(t, meta.FeatureRelease5), stop); !errors.Is(err, meta.ErrRefused) {
		t.Errorf("stop before all nodes are upgraded: %v", err)
	}
}
