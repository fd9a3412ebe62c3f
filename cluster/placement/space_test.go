package placement

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestSpreadToANewZoneWaitsForRoom(t *testing.T) {
	f := newFleet(t, 16, 3, "ababab", 1120)
	first := f.start("", "c", 1120)
	f.settle()
	for _, id := range f.state.NodeIDs() { // a rolling restart must not fill the new zone either
		if got := Shortages(f.state, f.seen.Memory); !slices.Equal(got, []Shortage{{first, 550}}) || f.state.Carries(first) > 7 {
			t.Fatalf("the first node of a zone has %d replicas, and the shortages are %v", f.state.Carries(first), got)
		}
		f.start(id, zoneOf(f.state, id), 1120)
		f.settle()
	}
	f.start("", "c", 1120)
	if f.settle(); f.waiting() {
		t.Error("the moves do not resume when the zone has room")
	}
}

func TestFullCacheUsesNewAndRestartedNodes(t *testing.T) {
	for _, x := range []struct {
		zones, id, zone string
		memory          int64
		want            int
	}{{"aaa", "", "a", 1600, 12}, {"aab", "", "c", 1600, 16}, {"abcabc", "n001", "a", 800, 8}} {
		f := newFleet(t, 16, 3, x.zones, x.memory)
		id := f.start(x.id, x.zone, x.memory)
		if f.settle(); f.state.Carries(id) != x.want || f.waiting() {
			t.Errorf("%+v: the node has %d replicas", x, f.state.Carries(id))
		}
	}
}

func TestDrainUsesOtherZonesInsteadOfEvicting(t *testing.T) {
	f := newFleet(t, 16, 3, "abcabc", 1200)
	f.apply(meta.Command{Kind: meta.Drain, ID: "n003"})
	if f.settle(); !f.waiting() {
		t.Error("the incomplete spread is not recorded")
	}
}
