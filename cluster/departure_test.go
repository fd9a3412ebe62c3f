package cluster

import "testing"

func TestARestartedNodeIsNotLeaving(t *testing.T) {
	var d departure
	others := []NodeID{"b", "c"}
	for _, step := range []struct {
		node  NodeID
		stage uint8
		all   bool
	}{{"b", leaving, false}, {"c", gone, true}, {"b", staying, false}, {"b", leaving, true}} {
		d.mu.Lock()
		d.hear(step.node, step.stage)
		d.mu.Unlock()
		if got := len(d.notLeaving(others)) == 0; got != step.all {
			t.Errorf("after %s at stage %d: all leave %v", step.node, step.stage, got)
		}
	}
}
