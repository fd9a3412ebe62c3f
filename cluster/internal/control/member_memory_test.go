package control

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

func applyToState(t *testing.T, s *meta.State, commands ...meta.Command) *meta.State {
	t.Helper()
	s, err := meta.Apply(s, meta.Command{Kind: meta.Many, Batch: commands})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func joinWithMemory(id meta.NodeID, incarnation uint64, version uint32, memory int64) meta.Command {
	return meta.Command{Kind: meta.Join, Node: &meta.Node{ID: id, Incarnation: incarnation, Lineage: 1, Version: version, Memory: memory}}
}

// placedState returns a cluster of the nodes n0, n1, ... with the given memory sizes.
func placedState(t *testing.T, version uint32, replicas int, memory ...int64) *meta.State {
	s := applyToState(t, meta.New(), meta.Command{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: 16, Replicas: replicas}})
	for i, bytes := range memory {
		s = applyToState(t, s, joinWithMemory(fmt.Sprint("n", i), 1, version, bytes))
	}
	return applyToState(t, s, meta.Command{Kind: meta.CreatePartitions, Table: placement.Desired(s)})
}

func TestMemoryIsRecordedOnlyAfterTheUpgrade(t *testing.T) {
	s := applyToState(t, placedState(t, meta.FeatureRelease5, 2, 0, 0), joinWithMemory("n0", 2, meta.FeatureRelease6, 100))
	s, err := meta.Apply(s, meta.Command{Kind: meta.SetMemory, ID: "n0", Generation: 2, Memory: 100})
	if !errors.Is(err, meta.ErrRefused) || s.Nodes["n0"].Memory != 0 {
		t.Fatalf("with an old member: error %v, memory %d", err, s.Nodes["n0"].Memory)
	}
	s = applyToState(t, s, joinWithMemory("n1", 2, meta.FeatureRelease6, 100))
	m, now := memoryReports{}, time.Now()
	m.add("n0", &wire.Report{Incarnation: 2, Memory: 100}, now)
	m.add("n1", &wire.Report{Incarnation: 1, Memory: 100}, now) // outdated
	steps := m.due(s, now.Add(firstMemoryQuiet))
	if len(steps) != 1 || applyToState(t, s, steps[0].Command).Nodes["n0"].Memory != 100 {
		t.Errorf("after the upgrade: %+v", steps)
	}
}

func TestLiveMemoryChangesAreRecordedTogether(t *testing.T) {
	s := placedState(t, meta.OldestProtocol, 3, 100, 100, 100, 100)
	m, now := memoryReports{}, time.Now()
	for _, id := range s.NodeIDs() {
		m.add(id, &wire.Report{Incarnation: 1, Memory: 50}, now)
		now = now.Add(memoryQuiet - time.Second)
		m.add(id, &wire.Report{Incarnation: 1, Memory: 50}, now)
		if steps := m.due(s, now); len(steps) > 0 {
			t.Fatalf("recorded too early: %+v", steps)
		}
	}
	if steps := m.due(s, now.Add(time.Second)); len(steps) != 4 {
		t.Errorf("%d changes after the quiet period, want 4", len(steps))
	}
	now = now.Add(maxMemoryDelay)
	m.add("n0", &wire.Report{Incarnation: 1, Memory: 60}, now)
	if steps := m.due(s, now); len(steps) != 4 {
		t.Errorf("%d changes after the longest delay, want 4", len(steps))
	}
}
