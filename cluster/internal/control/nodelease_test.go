package control

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

func TestAnExpiredLeaseIsNotExtended(t *testing.T) {
	const period = time.Minute
	c := &Controller{since: time.Now(), renewals: map[meta.NodeID]seenRenewal{}}
	s := meta.New()
	s.Nodes["a"] = &meta.Node{ID: "a", Lease: meta.Lease{Renewal: 7, Period: period}}
	c.expiredLeases(s, time.Now().Add(-period))
	if !c.extend("a", 7) || len(c.expiredLeases(s, time.Now())) > 0 {
		t.Fatal("the extension did not restart the wait")
	}
	if expired := c.expiredLeases(s, time.Now().Add(period)); expired["a"] != 7 {
		t.Fatalf("a period after the extension, the expired leases are %v", expired)
	}
	if c.extend("a", 7) {
		t.Error("a lease was extended although a reset may name it")
	}
	if !c.extend("a", 8) {
		t.Error("a lease that was renewed through the log was not extended")
	}
}
