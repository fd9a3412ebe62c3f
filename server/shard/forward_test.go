package shard_test

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
)

func TestForwardingSurvivesALeaderChangeBetweenLookups(t *testing.T) {
	t.Parallel()
	f := newFake(t, 3, 0)
	p := layout.New(parts).Of([]byte("k"))
	f.move(p, 1)
	before := f.topo.Load()
	f.move(p, 2)
	f.nodes[0].stale.Store(before)
	c := f.client(0)
	for i := 1; i <= 20; i++ {
		if got, want := c.do("INCR", "k"), fmt.Sprint(":", i); got != want {
			t.Fatalf("INCR = %s, want %s", got, want)
		}
	}
}
