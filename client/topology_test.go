package client

import (
	"slices"
	"testing"
)

func TestOwnerOfColocatedKeysIsScannedLast(t *testing.T) {
	owner, other := Node{Addr: "owner"}, Node{Addr: "other"}
	topology := Topology{Shards: []Shard{{Last: 9, Leader: owner}, {First: 20, Last: Slots - 1, Leader: owner}, {First: 10, Last: 19, Leader: other}}}
	if got := topology.leaders(); !slices.Equal(got, []string{"other", "owner"}) {
		t.Errorf("the order is %v", got)
	}
}
