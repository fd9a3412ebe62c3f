package placement

import (
	"fmt"
	"testing"
)

func TestSuccessorsPreferTheDesiredLeaderAndThenHealthyNodes(t *testing.T) {
	s := stateWithRoles(3)
	s.Nodes["c"].Stopped = true
	fit, slow := Health{Alive: true, MayLead: true}, Health{Alive: true, MayLead: true, Unhealthy: true}
	for want, voters := range map[string]map[NodeID]Health{
		"[[b] [a b]]": {"a": fit, "b": fit, "c": fit},
		"[[a]]":       {"a": fit, "b": slow},
		"[[a b]]":     {"a": {}, "b": slow, "c": fit},
		"[]":          {"c": fit},
	} {
		if got := fmt.Sprint(Successors(s, voters, "b")); got != want {
			t.Errorf("%+v: got %s, want %s", voters, got, want)
		}
	}
}
