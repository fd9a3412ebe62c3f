package control

import (
	"errors"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/placement"
)

func TestMoveMustFitQuotasAndMemory(t *testing.T) {
	const mb = 1 << 20
	type groups = map[string]*GroupDemand
	adds := func(g GroupDemand, cached int64) []groups { // half of the prefix moves to the last partition
		stays := g
		g.Sent = []int64{0, g.Stored}
		return []groups{{"": {Stored: cached}, "s:": &g}, {"": {Stored: cached}, "s:": &stays}}
	}
	withdraws := func(g GroupDemand, cached int64) []groups {
		g.Sent = []int64{g.Stored / 2, 0}
		return []groups{{"": {Stored: cached}, "s:": {Quota: g.Quota, Percent: g.Percent}}, {"": {}, "s:": &g}}
	}
	for name, tc := range map[string]struct {
		demand   []groups
		drops    bool
		protects bool // the keys that stay cannot be evicted
		refusal  string
	}{
		"within a percentage":       {demand: adds(GroupDemand{Percent: 10, Stored: 4 * mb, Pinned: 4 * mb}, 0)},
		"over a percentage":         {demand: adds(GroupDemand{Percent: 10, Stored: 6 * mb, Pinned: 6 * mb}, 0), refusal: "at least 14%"},
		"evictable in a full quota": {demand: adds(GroupDemand{Percent: 10, Stored: 6 * mb}, 0)},
		"evictable over a quota":    {demand: adds(GroupDemand{Percent: 10, Stored: 12 * mb}, 0), refusal: "on node b"},
		"copies within a quota":     {demand: adds(GroupDemand{Quota: 10 * mb, Stored: 3 * mb, Pinned: 3 * mb}, 0)},
		"copies over a quota":       {demand: adds(GroupDemand{Quota: 10 * mb, Stored: 4 * mb, Pinned: 4 * mb}, 0), refusal: "to 14mb"},
		"full cache":                {demand: adds(GroupDemand{Stored: 5 * mb, Pinned: 5 * mb}, 85*mb)},
		"full of protected keys":    {demand: adds(GroupDemand{Stored: 5 * mb, Pinned: 5 * mb}, 85*mb), protects: true, refusal: "node b would receive 5.0 MiB"},
		"few keys, nearly full":     {demand: adds(GroupDemand{Stored: mb / 2}, 89*mb), protects: true},
		"few keys, nothing spare":   {demand: adds(GroupDemand{Stored: mb / 2, Pinned: 90 * mb}, 89*mb), refusal: "Raise maxmemory"},
		"withdrawn":                 {demand: withdraws(GroupDemand{Percent: 10, Stored: 9 * mb}, 50*mb)},
		"withdrawn, full cache":     {demand: withdraws(GroupDemand{Stored: 20 * mb, Pinned: 20 * mb}, 80*mb)},
		"withdrawn, no room":        {demand: withdraws(GroupDemand{Stored: 20 * mb}, 80*mb), protects: true, refusal: "node a would receive 10 MiB"},
		"dropped, no room":          {demand: withdraws(GroupDemand{Stored: 20 * mb}, 80*mb), protects: true, drops: true},
		"pinned keys are kept":      {demand: withdraws(GroupDemand{Stored: 20 * mb, Pinned: 20 * mb}, 80*mb), protects: true, drops: true, refusal: "node a"},
	} {
		f := moveFit{demand: tc.demand, dropsEvictable: tc.drops, table: [][]meta.NodeID{{"a"}, {"b"}}, memory: placement.NewMemory(), maxMemory: map[meta.NodeID]int64{}}
		for p, id := range []meta.NodeID{"a", "b"} {
			f.maxMemory[id], f.memory.Room[id] = 100*mb, placement.Room{Capacity: 90 * mb}
			if others := tc.demand[p][""]; tc.protects {
				others.Pinned = others.Stored
			}
			for _, g := range tc.demand[p] {
				f.memory.Stored[p] += g.Stored
				f.memory.Pinned[p] += g.Pinned
			}
		}
		if err := f.check(); (err != nil) != (tc.refusal != "") || err != nil && !(errors.Is(err, ErrMoveTooLarge) && strings.Contains(err.Error(), tc.refusal)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSplitMustFitTheQuotaOfASmallerNode(t *testing.T) {
	f := moveFit{demand: []map[string]*GroupDemand{{"s:": {Percent: 10, Stored: 1000, Pinned: 1000, Sent: []int64{0, 1000}}}}, maxMemory: map[meta.NodeID]int64{"large": 10000, "small": 5000}}
	if err := f.checkSplit([][]meta.NodeID{{"small"}, {"large"}}); err != nil {
		t.Error(err)
	}
	if err := f.checkSplit([][]meta.NodeID{{"large"}, {"small"}}); !errors.Is(err, ErrMoveTooLarge) {
		t.Errorf("got %v", err)
	}
	f.demand[0]["s:"].Pinned = 0
	if err := f.checkSplit([][]meta.NodeID{{"large"}, {"small"}}); err != nil {
		t.Errorf("evictable keys: %v", err)
	}
}
