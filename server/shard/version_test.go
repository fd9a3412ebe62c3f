package shard_test

import (
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
)

func TestLeadersWriteTheLatestEntryVersion(t *testing.T) {
	f := newFake(t, 3, 0)
	p := layout.New(parts).Of([]byte("k"))
	for _, line := range []string{"SET k 1 PX 100000", "GETDEL k", "SET k 2"} { // run by all, and ahead
		f.client(p % 3).do(line)
		if got := f.version.Load(); got != protocol.LatestEntryVersion {
			t.Errorf("%s is an entry of version %d", line, got)
		}
	}
	for _, n := range f.nodes {
		if got := n.ks.Version(); got != protocol.LatestEntryVersion {
			t.Errorf("node %s reads by version %d", n.id, got)
		}
	}
}
