package recorder

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/server/store"
)

func TestSplitDoesNotRecountRemovals(t *testing.T) {
	var was []store.PartitionCounters
	for _, step := range []struct {
		now  []store.PartitionCounters
		want []ledRemovals
	}{
		{[]store.PartitionCounters{{Evicted: 100, Expired: 10}}, []ledRemovals{{100, 10}}},
		{[]store.PartitionCounters{{Evicted: 50, Expired: 5}, {Evicted: 52, Expired: 6}}, []ledRemovals{{2, 1}}},
		{[]store.PartitionCounters{{Evicted: 53, Expired: 5}, {Evicted: 52, Expired: 10}}, []ledRemovals{{3, 0}, {0, 4}}},
	} {
		if got := removalsBetween(was, step.now); !slices.Equal(got, step.want) {
			t.Errorf("from %v to %v: got %v, want %v", was, step.now, got, step.want)
		}
		was = step.now
	}
}
