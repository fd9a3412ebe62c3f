package replicas_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/wire"
)

// TestADrainedNodeLeadsNothing has the others hand over to a node that begins to leave.
func TestADrainedNodeLeadsNothing(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{DeadAfter: time.Minute}))
		nodetest.Fill(t, all)
		if all[0].Metadata.Leads() {
			slices.Reverse(all) // the meta group is to come to it, too
		}
		leaving := all[0]
		var handing sync.WaitGroup
		hand := func(g *group.Group) {
			for _, s := range g.Configuration().Servers {
				if node, _ := wire.ServerOf(s.ID); node == leaving.ID() && g.Readable() {
					handing.Go(func() { g.TransferLeadership(t.Context(), s.ID) }) //nolint:errcheck // it may be refused
				}
			}
		}
		for _, n := range all[1:] {
			groups := n.Replicas.Groups()
			for _, p := range slices.Sorted(maps.Keys(groups)) {
				hand(groups[p])
			}
			hand(n.Metadata.Group())
		}
		time.Sleep(5 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := leaving.Drain(ctx); err != nil {
			t.Error(err)
		}
		for p, g := range leaving.Replicas.Groups() {
			if g.Elects() {
				t.Errorf("partition %d is led by a node that may go", p)
			}
		}
		if leaving.Metadata.Group().Elects() {
			t.Error("the meta group is led by a node that may go")
		}
		handing.Wait()
		nodetest.CheckKept(t, all[1:], 1)
	})
}
