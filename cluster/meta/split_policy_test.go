package meta

import (
	"slices"
	"testing"
)

func TestDecideSplit(t *testing.T) {
	var (
		s         *State
		o         *Observations
		usage     map[NodeID]Usage
		delayOver bool
	)
	late := func() { delayOver = true }
	data := func() { usage["a"] = Usage{Bytes: 6 << 20} }
	full := func() { o.Memory.Pinned[0] = 86 << 20 }
	transactions := func(id NodeID) func() { return func() { usage[id] = Usage{Rates: Mix{1000, 500, 6}} } }
	for name, c := range map[string]struct {
		want    SplitReason
		changes []func()
	}{
		"empty":                   {SplitEmpty, nil},
		"data":                    {SplitDelayed, []func(){data}},
		"data after the delay":    {SplitGrown, []func(){data, late}},
		"few transactions":        {SplitEmpty, []func(){transactions("b")}},
		"transactions add up":     {SplitTransactions, []func(){late, transactions("b"), transactions("spare")}},
		"full with transactions":  {SplitFull, []func(){data, full, transactions("b"), transactions("spare")}},
		"a report is missing":     {SplitMeasuring, []func(){late, func() { delete(usage, "c") }}},
		"a node has restarted":    {SplitMeasuring, []func(){func() { usage["c"] = Usage{Early: true} }}},
		"full without a spare":    {SplitNoSpare, []func(){full, func() { s.Replicas = 4 }}},
		"a node is unreachable":   {SplitNoSpare, []func(){func() { o.Nodes["c"] = Health{} }}},
		"a node is draining":      {SplitNoSpare, []func(){func() { s.Nodes["c"].State = Draining }}},
		"a node is shutting down": {SplitNoSpare, []func(){func() { s.Nodes["c"].Stopped = true }}},
	} {
		s, _ = sealedState(t)
		o = &Observations{Nodes: map[NodeID]Health{}, Partitions: []Group{{Leader: "a"}}, Memory: Memory{map[NodeID]Room{}, map[int]int64{}}}
		usage, delayOver = map[NodeID]Usage{}, false
		for _, id := range s.NodeIDs() {
			o.Nodes[id], o.Memory.Room[id], usage[id] = Health{Alive: true}, Room{90 << 20, 100 << 20}, Usage{}
		}
		for _, change := range c.changes {
			change()
		}
		if got := DecideSplit(s, o, usage, delayOver); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestParentMovesToALargerSpareOnlyToReplaceANode(t *testing.T) {
	s, _ := sealedState(t)
	s.Nodes["a"].Memory, s.Nodes["spare"].Memory = 1<<30, 8<<30
	if got := Desired(s)[0]; slices.Contains(got, "spare") {
		t.Errorf("the partition moves to %v", got)
	}
	if got := slices.Concat(DesiredAfterSplit(s)...); len(got) != 48 || !slices.Contains(got, "spare") {
		t.Errorf("after a split: %v", got)
	}
	s.Nodes["a"].State = Draining
	if got := Desired(s)[0]; !slices.Contains(got, "spare") {
		t.Errorf("while a node drains: %v", got)
	}
}
