package sentinel

import (
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestChoiceAndDecider(t *testing.T) {
	down := func(id string) func(string) bool { return func(other string) bool { return other != id } }
	onePartition := func(s *situation, leader string) { s.state.Partitions, s.soleLeader = s.state.Partitions[:1], leader }
	for _, tc := range []struct {
		name            string
		change          func(*situation)
		choice, decider string
	}{
		{"healthy", func(*situation) {}, "b", "c"},
		{"none designated", func(s *situation) { s.state.Designated.Node = "" }, "a", "c"},
		{"briefly unresponsive", func(s *situation) { s.responds = down("b") }, "b", "c"},
		{"failed", func(s *situation) { s.failed, s.responds = true, down("b") }, "a", "c"},
		{"demoted", func(s *situation) { s.demoted = func(id string) bool { return id != "c" } }, "c", "c"},
		{"all demoted", func(s *situation) { s.demoted = func(string) bool { return true } }, "b", "c"},
		{"failed, the others demoted", func(s *situation) { s.failed, s.responds, s.demoted = true, down("b"), down("b") }, "a", "c"},
		{"draining", func(s *situation) { s.state.Nodes["b"].State = meta.Draining }, "a", "c"},
		{"stopping", func(s *situation) { s.state.Nodes["b"].Stopped = true }, "a", "c"},
		{"restarted, first node down", func(s *situation) { s.state.Nodes["b"].SentinelPort, s.responds = 0, down("a") }, "c", "c"},
		{"no successor", func(s *situation) { s.failed, s.responds = true, func(string) bool { return false } }, "b", "c"},
		{"metadata leader without the port", func(s *situation) { s.state.Nodes["c"].SentinelPort = 0 }, "b", "a"},
		{"no metadata leader", func(s *situation) { s.metaLeader = "" }, "b", ""},
		{"one partition", func(s *situation) { onePartition(s, "c") }, "c", "c"},
		{"one partition during an election", func(s *situation) { onePartition(s, "b"); s.failed, s.responds = true, down("b") }, "b", "c"},
	} {
		state := meta.New()
		state.Partitions, state.Designated.Node = make([]*meta.Partition, 16), "b"
		for _, id := range []string{"a", "b", "c"} {
			state.Nodes[id] = &meta.Node{ID: id, SentinelPort: 26379}
		}
		s := situation{state: state, metaLeader: "c", responds: down("")}
		tc.change(&s)
		if choice, decider := s.choice(), s.decider(); choice != tc.choice || decider != tc.decider {
			t.Errorf("%s: %q decides for %q, want %q for %q", tc.name, decider, choice, tc.decider, tc.choice)
		}
	}
}
