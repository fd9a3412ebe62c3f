package placement

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

func TestDecideSplit(t *testing.T) {
	var (
		s         *meta.State
		o         *Observations
		usage     map[NodeID]Usage
		delayOver bool
	)
	late := func() { delayOver = true }
	data := func() { usage["a"] = Usage{Bytes: 6 << 20} }
	full := func() { o.Memory.Pinned[0] = 86 << 20 }
	transactions := func(id NodeID) func() {
		return func() { usage[id] = Usage{Rates: meta.Mix{Commands: 1000, Spanning: 500, Transactions: 6}} }
	}
	for name, c := range map[string]struct {
		want    SplitReason
		changes []func()
	}{
		"empty":                   {SplitEmpty, nil},
		"data":                    {SplitDelayed, []func(){data}},
		"data after the delay":    {SplitGrown, []func(){data, late}},
		"in use without data":     {SplitDelayed, []func(){transactions("b")}},
		"used earlier":            {SplitDelayed, []func(){func() { s.History.Established = true }}},
		"created with four nodes": {SplitEmpty, []func(){data, func() { s.Expect = 4 }}},
		"full":                    {SplitDelayed, []func(){data, full}},
		"full after the delay":    {SplitFull, []func(){data, full, late}},
		"turned off on one node":  {SplitDisabled, []func(){func() { usage["c"] = Usage{Manual: true} }}},
		"during a replacement":    {SplitReplacing, []func(){data, late, func() { s.Replicas, s.Nodes["a"].State = 2, meta.Draining }}},
		"replicas were lowered":   {SplitNoSpare, []func(){func() { s, _ = meta.Apply(s, meta.Command{Kind: meta.SetReplicas, Generation: 2}) }}},
		"four nodes in three zones": {SplitNoGain, []func(){data, full, late, func() {
			s.Nodes["a"].Zone, s.Nodes["b"].Zone, s.Nodes["c"].Zone, s.Nodes["spare"].Zone = "a", "b", "c", "a"
		}}},
		"a report is missing":     {SplitMeasuring, []func(){late, func() { delete(usage, "c") }}},
		"a node has restarted":    {SplitMeasuring, []func(){func() { usage["c"] = Usage{Early: true} }}},
		"full without a spare":    {SplitNoSpare, []func(){full, func() { s.Replicas = 4 }}},
		"a node is unreachable":   {SplitNoSpare, []func(){func() { o.Nodes["c"] = Health{} }}},
		"a node is draining":      {SplitNoSpare, []func(){func() { s.Nodes["c"].State = meta.Draining }}},
		"a node is shutting down": {SplitNoSpare, []func(){func() { s.Nodes["c"].Stopped = true }}},
	} {
		s, _ = sealedState(t)
		o = &Observations{Nodes: map[NodeID]Health{}, Partitions: []Group{{Leader: "a"}}, Memory: Memory{Room: map[NodeID]Room{}, Pinned: map[int]int64{}}}
		usage, delayOver = map[NodeID]Usage{}, false
		for _, id := range s.NodeIDs() {
			o.Nodes[id], o.Memory.Room[id], usage[id] = Health{Alive: true}, Room{Capacity: 90 << 20, Ceiling: 100 << 20}, Usage{}
		}
		for _, change := range c.changes {
			change()
		}
		if got := DecideSplit(s, layout.Durable, o, usage, delayOver); got != c.want {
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
	s.Nodes["a"].State = meta.Draining
	if got := Desired(s)[0]; !slices.Contains(got, "spare") {
		t.Errorf("while a node drains: %v", got)
	}
}

// sealedState returns three replicas and a spare node during attempt 1, and the command that commits the attempt.
func sealedState(t *testing.T) (*meta.State, meta.Command) {
	t.Helper()
	setup := []meta.Command{{Kind: meta.Born, Birth: &meta.Birth{ClusterID: "c", Partitions: 16, Replicas: 3, Unsplit: true}}}
	for _, id := range []NodeID{"a", "b", "c", "spare"} {
		setup = append(setup, meta.Command{Kind: meta.Join, Node: &meta.Node{ID: id, Incarnation: 1, Lineage: 1, Version: meta.OldestProtocol}})
	}
	s, err := meta.Apply(meta.New(), meta.Command{Kind: meta.Many, Batch: append(setup,
		meta.Command{Kind: meta.CreatePartitions, Table: [][]NodeID{{"a", "b", "c"}}}, meta.Command{Kind: meta.BeginSplit, Attempt: 1})})
	if err != nil {
		t.Fatal(err)
	}
	commit := meta.Command{Kind: meta.CommitSplit, Attempt: 1, ID: "a"}
	for _, r := range s.Partitions[0].Replicas {
		commit.LogEnds = append(commit.LogEnds, meta.LogEnd{Node: r.Node, Generation: r.Generation, Term: 2, Index: 90})
	}
	return s, commit
}

func TestGrowthSplitsTheCacheAndLeavesDurableDataWhole(t *testing.T) {
	var (
		s     *meta.State
		o     *Observations
		usage map[NodeID]Usage
	)
	overloaded := func(partition int, rates meta.Mix) func() {
		return func() {
			usage["a"] = Usage{Overloaded: true, Rates: rates}
			o.Traffic = map[NodeID]*meta.Traffic{"b": {Loads: []meta.Load{{Partition: partition, Plain: 1000}}}}
		}
	}
	busy := meta.Mix{Commands: 100, Spanning: 60, Transactions: 60}
	for name, c := range map[string]struct {
		durable, cache SplitReason
		change         func()
	}{
		"grown":                      {SplitFits, SplitGrown, func() {}},
		"new":                        {SplitFits, SplitEmpty, func() { s.History.Established = false }},
		"three nodes":                {SplitFits, SplitNoSpare, func() { s.Nodes["spare"].Stopped = true }},
		"transactions on jobs":       {SplitFits, SplitGrown, func() { usage["b"] = Usage{Rates: busy} }},
		"transactions in the cache":  {SplitFits, SplitTransactions, func() { usage["b"] = Usage{CacheRates: busy} }},
		"the same, earlier that day": {SplitFits, SplitTransactions, func() { s.History.Busy = meta.RecentPrefixes{meta.CacheKeys: 3} }},
		"full of jobs":               {SplitFull, SplitGrown, func() { o.Memory.Pinned[0] = 70 << 20 }},
		"half full":                  {SplitFits, SplitGrown, func() { o.Memory.Pinned[0] = 45 << 20 }},
		"overloaded by sessions":     {SplitOverloaded, SplitGrown, overloaded(0, meta.Mix{Commands: 100})},
		"overloaded by transactions": {SplitFits, SplitGrown, overloaded(0, busy)},
		"overloaded by the cache":    {SplitFits, SplitGrown, overloaded(16, meta.Mix{Commands: 100})},
		"no cache database is left":  {SplitGrown, SplitFits, func() { s.Cache.Databases = nil }},
	} {
		s, _ = sealedState(t)
		s.Feature = meta.FeatureRelease12
		var err error
		s, err = meta.Apply(s, meta.Command{Kind: meta.Many, Batch: []meta.Command{
			{Kind: meta.AbortSplit, Attempt: 1}, {Kind: meta.BeginSwitch, Attempt: 1, Databases: []int{1}}, {Kind: meta.CommitColocation, Attempt: 1},
			{Kind: meta.Recreate, Cache: true, Table: [][]NodeID{{"a", "b"}}}, {Kind: meta.SetHistory, History: meta.History{Established: true}},
		}})
		if err != nil {
			t.Fatal(err)
		}
		o = &Observations{Nodes: map[NodeID]Health{}, Partitions: slices.Repeat([]Group{{Leader: "a"}}, len(s.Partitions)), Memory: NewMemory()}
		usage = map[NodeID]Usage{}
		for _, id := range s.NodeIDs() {
			o.Nodes[id], o.Memory.Room[id], usage[id] = Health{Alive: true}, Room{Capacity: 90 << 20, Ceiling: 100 << 20}, Usage{}
		}
		c.change()
		if durable, cache := DecideSplit(s, layout.Durable, o, usage, true), DecideSplit(s, layout.Cache, o, usage, true); durable != c.durable || cache != c.cache {
			t.Errorf("%s: got %s and %s, want %s and %s", name, durable, cache, c.durable, c.cache)
		}
	}
}
