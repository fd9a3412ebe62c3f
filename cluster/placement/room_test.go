package placement

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// TestReplicaIsAssignedOnlyIfItFits has two partitions of 100 pinned bytes, which each have one replica on a.
// Node b is the only other place for them.
func TestReplicaIsAssignedOnlyIfItFits(t *testing.T) {
	for name, x := range map[string]struct {
		room     Room
		pinned   int64
		complete bool // otherwise, a third member is dead
		want     int  // replicas assigned to b
	}{
		"no limit":                           {Room{}, 100, false, 2},
		"evictable keys":                     {Room{Capacity: 10, Ceiling: 10}, 0, false, 2},
		"all fit":                            {Room{Capacity: 200, Ceiling: 220}, 100, false, 2},
		"one fits":                           {Room{Capacity: 190, Ceiling: 220}, 100, false, 1},
		"one would leave no headroom":        {Room{Capacity: 102, Ceiling: 120}, 100, false, 0},
		"a full node returns":                {Room{Capacity: 190, Ceiling: 220}, 100, true, 2},
		"a node returns with less maxmemory": {Room{Capacity: 50, Ceiling: 60}, 100, true, 0},
	} {
		s := stateWithRoles(2, meta.Voter)
		s.Generation = 2
		s.Partitions = append(s.Partitions, &meta.Partition{Epoch: 1, Replicas: []meta.Replica{{Node: "a", Lineage: 1, Generation: 2, Role: meta.Voter}}})
		delete(s.Nodes, "d")
		if s.Nodes["c"].Silent = true; x.complete {
			delete(s.Nodes, "c")
		}
		o := &Observations{DeadAfter: time.Minute, Memory: Memory{Room: map[NodeID]Room{"b": x.room}, Pinned: map[int]int64{0: x.pinned, 1: x.pinned}}}
		for p := range uint64(2) {
			o.Partitions = append(o.Partitions, Group{Leader: "a", Epoch: 1, Servers: []Server{{"a", p + 1, true, true, true}}})
		}
		plan := func() (blocked int) {
			for _, step := range Plan(s, o) {
				if step.Action == Commit {
					s, _ = meta.Apply(s, step.Command)
				}
			}
			for _, p := range s.Partitions {
				if p.NoRoom == "b" {
					blocked++
				}
			}
			return blocked
		}
		if blocked := plan(); s.Carries("b") != x.want || blocked != 2-x.want {
			t.Errorf("%s: %d replicas are assigned and %d are blocked, want %d assigned", name, s.Carries("b"), blocked, x.want)
		}
		o.Memory.Room["b"] = Room{Capacity: 1000, Ceiling: 1000}
		if blocked := plan(); s.Carries("b") != 2 || blocked != 0 {
			t.Errorf("%s: with more room, %d replicas are assigned and %d are blocked", name, s.Carries("b"), blocked)
		}
	}
}
