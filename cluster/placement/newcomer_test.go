package placement

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestANewcomersLossTakesNothing: a node dies, a new one joins before the dead one is
// replaced, and dies as well. What had a majority before the newcomer came has one still,
// whatever step it was in: but for the moment between its vote and the dead one's end.
func TestANewcomersLossTakesNothing(t *testing.T) {
	suite.Extended(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t, 3, 8, 0, 3)
		w.settle(50)
		w.nodes["n01"].up, w.nodes["n01"].changed = false, w.now
		w.settle(rapid.IntRange(0, 5).Draw(t, "before the newcomer"))
		w.join("")
		w.settle(rapid.IntRange(30, 50).Draw(t, "after it"))
		w.nodes["n03"].up, w.nodes["n03"].changed = false, w.now
		w.run()
		filled := 0
		for p, g := range w.group {
			if live, voters := w.quorum(g); live < voters/2+1 {
				t.Errorf("partition %d: %d of %d voters live: %+v", p, live, voters, w.state.Partitions[p].Replicas)
			}
			if w.state.Partitions[p].Find("n03") != nil {
				filled++
			}
		}
		if filled == 0 {
			t.Error("nothing was on the newcomer")
		}
	})
}

// TestANewcomerLeadsWhenItIsFilled: clients would wait for a node that is busy with being
// filled. When it has its share it leads its share.
func TestANewcomerLeadsWhenItIsFilled(t *testing.T) {
	suite.Extended(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t, 3, 16, 0, 3)
		w.settle(rapid.IntRange(40, 50).Draw(t, "before the newcomer"))
		w.join("")
		leads := func() (n int) {
			for _, g := range w.group {
				if g.leader.node == "n03" {
					n++
				}
			}
			return n
		}
		for range 60 {
			have := 0
			for _, part := range w.state.Partitions {
				if r := part.Find("n03"); r != nil && r.Role == meta.Voter {
					have++
				}
			}
			if have < 12 && leads() > 0 {
				t.Fatalf("it has %d of 12 replicas and leads %d", have, leads())
			}
			w.settle(1)
		}
		if n := leads(); n < 3 || n > 5 {
			t.Errorf("it leads %d of 16 in the end", n)
		}
	})
}

// TestLeadersStayUntilAllHaveReported: a planner that has just begun has heard a's report,
// and not yet b's.
func TestLeadersStayUntilAllHaveReported(t *testing.T) {
	s := meta.New()
	s.Replicas, s.ClusterID = 2, "c"
	seen := &Observations{Nodes: map[NodeID]Health{}, DeadAfter: time.Minute}
	for _, id := range []NodeID{"a", "b"} {
		s.Nodes[id] = &meta.Node{ID: id, State: meta.Active}
		seen.Nodes[id] = Health{Alive: true, MayLead: true}
	}
	for p := range 8 {
		s.Partitions = append(s.Partitions, &meta.Partition{Epoch: 1, Replicas: []meta.Replica{{Node: "a", Generation: 1, Role: meta.Voter}, {Node: "b", Generation: 2, Role: meta.Voter}}})
		g := Group{Epoch: 1, Term: 1}
		if p < 4 {
			g.Leader = "a"
			g.Servers = []Server{{Node: "a", Generation: 1, Voter: true, CaughtUp: true, Contact: true}, {Node: "b", Generation: 2, Voter: true, CaughtUp: true, Contact: true}}
		}
		seen.Partitions = append(seen.Partitions, g)
	}
	transfers := func() (n int) {
		for _, step := range Plan(s, seen) {
			if step.Action == Transfer {
				n++
			}
		}
		return n
	}
	if n := transfers(); n != 0 {
		t.Errorf("%d leaders are moved by half of the reports", n)
	}
	for p := 4; p < 8; p++ {
		seen.Partitions[p].Leaderless = leaderPatience
	}
	if n := transfers(); n != 2 {
		t.Errorf("%d of a's 4 are moved when nobody else is heard, want 2", n)
	}
	seen.Partitions[5].Leaderless, seen.Nodes["a"] = 0, Health{Alive: true}
	if n := transfers(); n != 4 {
		t.Errorf("%d of 4 leave a node that must not lead", n)
	}
}

// settle has the planner do all its steps for so many rounds of 0.1 s.
func (w *world) settle(rounds int) {
	for range rounds {
		w.now += 100 * time.Millisecond
		w.run()
		for _, s := range Plan(w.state, w.observe(time.Minute, func() bool { return true })) {
			w.execute(s)
		}
	}
}

// TestALearnerWithoutVoteHasAReason: the third voter is not heard by its leader, though others
// hear it; a fourth vote would let the newcomer's loss take the majority.
func TestALearnerWithoutVoteHasAReason(t *testing.T) {
	s := meta.New()
	part := &meta.Partition{Epoch: 1}
	g := &Group{Leader: "a", Epoch: 1, Term: 1}
	seen := &Observations{Nodes: map[NodeID]Health{}}
	for i, id := range []NodeID{"a", "b", "c", "d"} {
		s.Nodes[id] = &meta.Node{ID: id, State: meta.Active}
		role := meta.Voter
		if id == "d" {
			role = meta.Learner
		}
		part.Replicas = append(part.Replicas, meta.Replica{Node: id, Generation: uint64(i + 1), Role: role})
		g.Servers = append(g.Servers, Server{Node: id, Generation: uint64(i + 1), Voter: id != "d", CaughtUp: id != "c", Contact: id != "c"})
		seen.Nodes[id] = Health{Alive: true}
	}
	s.Replicas, s.Partitions = 3, []*meta.Partition{part}
	var heard []NodeID
	seen.Waits = func(p int, copy NodeID, voters []NodeID) { heard = append(append(heard, copy), voters...) }
	v := &view{planner: &planner{state: s, seen: seen, desired: [][]NodeID{{"a", "b", "d"}}}, part: part, group: g}
	if step, ok := v.learners(); ok {
		t.Fatalf("a step: %+v", step)
	}
	if len(heard) != 2 || heard[0] != "d" || heard[1] != "c" {
		t.Errorf("told: %q, want d waits for c", heard)
	}
	g.Servers[2].Contact, heard = true, nil
	if step, ok := v.learners(); ok || heard != nil {
		t.Errorf("with a reachable voter that lags: step %+v, reported %q", step, heard)
	}
	g.Servers[2].CaughtUp, g.Servers[2].Contact, heard = true, true, nil
	if step, ok := v.learners(); !ok || step.Command.Role != meta.Promoting || heard != nil {
		t.Errorf("when it is heard again: %+v, %q", step, heard)
	}
}
