package control

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
)

func TestDetectionSkipsWithdrawnPrefixes(t *testing.T) {
	withdrawn, _ := layout.ParseRules("cache: shop:page:")
	p := ColocationProposal{Added: []string{"bull:", "cache:tags:", "shop:"}}
	p.skipWithdrawn(withdrawn, meta.History{Busy: meta.RecentPrefixes{"shop:cart:": 1}})
	if !slices.Equal(p.Added, []string{"bull:"}) || len(p.Skipped) != 2 || p.Skipped[0].Busy || !p.Skipped[1].Busy {
		t.Errorf("the proposal is %+v", p)
	}
}
