package placement

import (
	"errors"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// Stored logs contain Retire and Depart, and nodes of release 0.8.0 propose them.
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

// stopForGood shuts a node down and lets dead-after pass.
func (f *fleet) stopForGood(id NodeID) {
	f.apply(meta.Command{Kind: meta.Stop, ID: id, Generation: f.state.Nodes[id].Incarnation})
	f.seen.Nodes[id] = Health{DeadFor: time.Hour}
	f.run()
}

func TestFullNodeRegainsItsReplicasBesideAStoppedMember(t *testing.T) {
	f := newFleet(t, 16, 3, "aaaa", 1600)
	f.stopForGood("n004")
	if n := f.state.Nodes["n004"]; n == nil || n.State != meta.Active || !f.state.IsReplaced("n004") {
		t.Fatalf("the stopped node is %+v, want an active member without replicas", n)
	}
	for p := range f.state.Partitions {
		f.seen.Memory.Pinned[p] = 100
	}
	f.start("n001", "a", 1600)
	f.seen.Memory.Room["n001"] = Room{Capacity: 1500, Ceiling: 1600}
	f.run()
	if got := f.state.Carries("n001"); got != 16 {
		t.Errorf("the restarted node has %d replicas, want 16", got)
	}
}

func TestRemovalWaitsUntilTheProtectedKeysFit(t *testing.T) {
	f := newFleet(t, 16, 3, "aaaaaa", 1000)
	for p := range f.state.Partitions {
		f.seen.Memory.Pinned[p] = 100
	}
	for _, id := range []NodeID{"n004", "n005", "n006"} {
		f.apply(meta.Command{Kind: meta.Remove, ID: id})
	}
	f.run() // fails if a node gets more than it can hold
	for p, part := range f.state.Partitions {
		if len(part.Replicas) != 3 {
			t.Errorf("partition %d has the replicas %+v, want 3", p, part.Replicas)
		}
	}
	if len(f.state.Nodes) == 3 {
		t.Fatal("the nodes were removed without room for their keys")
	}
	f.evicts = true // the check uses the memory with which a node has joined
	for id := range f.seen.Memory.Room {
		f.seen.Memory.Room[id] = Room{Capacity: 2000, Ceiling: 2000}
	}
	if f.run(); len(f.state.Nodes) != 3 {
		t.Errorf("with enough room, the members are %v", f.state.NodeIDs())
	}
}
