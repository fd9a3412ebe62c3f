package shard_test

import (
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
)

// TestNewEntryVersionWaitsForAllMembers: entries have the newest version that the oldest
// member supports, and all replicas read by the rules of that version.
func TestNewEntryVersionWaitsForAllMembers(t *testing.T) {
	f := newFake(t, 3, 0)
	f.feature.Store(meta.FeaturePrefixes)
	p := layout.New(parts).Of([]byte("k"))
	for _, step := range []struct {
		feature uint32
		want    uint8
	}{{meta.FeaturePrefixes, 1}, {meta.FeatureRelease2, 2}, {meta.FeatureRelease5, 2}, {meta.FeatureRelease6, protocol.LatestEntryVersion}} {
		f.feature.Store(step.feature)
		for _, line := range []string{"SET k 1 PX 100000", "GETDEL k", "SET k 2"} { // run by all, and ahead
			f.client(p % 3).do(line)
			if got := uint8(f.version.Load()); got != step.want {
				t.Errorf("feature level %d: %s is an entry of version %d", step.feature, line, got)
			}
		}
		for _, n := range f.nodes {
			if got := n.ks.Version(); got != step.want {
				t.Errorf("feature level %d: node %s reads by version %d", step.feature, n.id, got)
			}
		}
	}
}
