package cli

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
)

func TestDrainWarnsOfItsConsequences(t *testing.T) {
	for _, c := range []struct {
		copies      int
		state       string
		used, limit int64
		want        string
	}{
		{2, "alive", 10, 100, ""},
		{2, "alive", 95, 0, ""},
		{2, "alive", 95, 100, "will evict cached keys"},
		{3, "alive", 95, 100, "only 2 of its 3 replicas"},
		{3, "draining", 10, 100, "no other node"},
	} {
		s := &cluster.Status{Copies: c.copies}
		for _, id := range []string{"a", "b", "c"} {
			s.Nodes = append(s.Nodes, cluster.NodeStatus{ID: id, State: c.state, Replicas: 1, Vitals: cluster.Vitals{Dataset: c.used, MemoryUsed: c.used, MemoryMax: c.limit}})
		}
		if got := targetWith(t).drainWarning(s, &s.Nodes[0]); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestDrainedVoterIsNotReportedAsSafeToStop(t *testing.T) {
	s := &cluster.Status{Meta: cluster.MetaStatus{Voters: []string{"a", "b", "c"}, Needed: 2}}
	for id, want := range map[string]string{"a": "2 of the 3 voters must keep running", "d": "can stop it"} {
		if got := targetWith(t).stopAdvice(s, id); !strings.Contains(got, want) {
			t.Errorf("%s: %q", id, got)
		}
	}
}
