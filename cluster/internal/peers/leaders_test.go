package peers

import (
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestTheTableOfLeadersGoesToEachPeerInTurn(t *testing.T) {
	got := ""
	for turn := range 5 {
		got += string(peerInTurn([]meta.NodeID{"e", "a", "d", "b"}, "c", turn))
	}
	if got != "deabd" {
		t.Errorf("c sends to %s", got)
	}
}
