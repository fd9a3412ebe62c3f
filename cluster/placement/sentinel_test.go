package placement

import (
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestChoiceAndDecider(t *testing.T) {
	down := func(id string) func(string) bool { return func(other string) bool { return other != id } }
	onePartition := func(s *SentinelView, leader string) {
		s.State.Partitions, s.SoleLeader = s.State.Partitions[:1], leader
	}
	for _, tc := range []struct {
		name            string
		change          func(*SentinelView)
		choice, decider string
	}{
		{"healthy", func(*SentinelView) {}, "b", "c"},
		{"none designated", func(s *SentinelView) { s.State.Designated.Node = "" }, "a", "c"},
		{"briefly unresponsive", func(s *SentinelView) { s.Responds = down("b") }, "b", "c"},
		{"failed", func(s *SentinelView) { s.Failed, s.Responds = true, down("b") }, "a", "c"},
		{"demoted", func(s *SentinelView) { s.Demoted = func(id string) bool { return id != "c" } }, "c", "c"},
		{"all demoted", func(s *SentinelView) { s.Demoted = func(string) bool { return true } }, "b", "c"},
		{"failed, the others demoted", func(s *SentinelView) { s.Failed, s.Responds, s.Demoted = true, down("b"), down("b") }, "a", "c"},
		{"draining", func(s *SentinelView) { s.State.Nodes["b"].State = meta.Draining }, "a", "c"},
		{"stopping", func(s *SentinelView) { s.State.Nodes["b"].Stopped = true }, "a", "c"},
		{"restarted, first node down", func(s *SentinelView) { s.State.Nodes["b"].SentinelPort, s.Responds = 0, down("a") }, "c", "c"},
		{"no successor", func(s *SentinelView) { s.Failed, s.Responds = true, func(string) bool { return false } }, "b", "c"},
		{"metadata leader without the port", func(s *SentinelView) { s.State.Nodes["c"].SentinelPort = 0 }, "b", "a"},
		{"no metadata leader", func(s *SentinelView) { s.MetaLeader = "" }, "b", ""},
		{"one partition", func(s *SentinelView) { onePartition(s, "c") }, "c", "c"},
		{"one partition during an election", func(s *SentinelView) { onePartition(s, "b"); s.Failed, s.Responds = true, down("b") }, "b", "c"},
	} {
		state := meta.New()
		state.Partitions, state.Designated.Node = make([]*meta.Partition, 16), "b"
		for _, id := range []string{"a", "b", "c"} {
			state.Nodes[id] = &meta.Node{ID: id, SentinelPort: 26379}
		}
		s := SentinelView{State: state, MetaLeader: "c", Responds: down("")}
		tc.change(&s)
		if choice, decider := s.Choice(), s.Decider(); choice != tc.choice || decider != tc.decider {
			t.Errorf("%s: %q decides for %q, want %q for %q", tc.name, decider, choice, tc.decider, tc.choice)
		}
	}
}
