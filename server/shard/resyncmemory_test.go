package shard_test

import "testing"

func TestResyncWaitsForEvictionsIfThereAreAny(t *testing.T) {
	for policy, wantFit := range map[string]bool{"allkeys-lru": true, "noeviction": false} {
		withFullCluster(t, policy, func(t *testing.T, f *fake) {
			target := f.nodes[0]
			target.ks.SetMaxMemory(fullMemory / 2)
			target.log.BoundChanged()
			if err := target.log.PrepareResync(t.Context(), 0, target.id); err != nil {
				t.Fatal(err)
			}
			if got := target.ks.Dataset(); (got <= fullMemory/2*17/16) != wantFit {
				t.Errorf("%s: the resync starts with %d bytes on a node with maxmemory %d", policy, got, fullMemory/2)
			}
		})
	}
}
