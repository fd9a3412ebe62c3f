package shard_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestTheSmallestNodeBoundsOnePartition: each node holds all keys, so the one with the
// least memory says when writes are refused, or keys evicted, whoever leads.
func TestTheSmallestNodeBoundsOnePartition(t *testing.T) {
	suite.Extended(t)
	const least, value = 8 << 20, 64 << 10
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		t.Run(policy, func(t *testing.T) {
			f := newFakeOf(t, 3, 1, 0, 0)
			for i, bound := range []int64{64 << 20, 32 << 20, least} {
				f.nodes[i].ks.SetMaxMemory(bound)
				if err := f.nodes[i].ks.SetPolicy(policy); err != nil {
					t.Fatal(err)
				}
			}
			leader := f.leader(0)
			eventually(t, "the leader knows the bounds", func() bool { return leader.log.Heard() == 3 })
			c, refused := f.client(0), 0
			for i := range 2 * least / value {
				switch got := c.do("SET", fmt.Sprint("key:", i), strings.Repeat("v", value)); {
				case strings.HasPrefix(got, "-OOM"):
					refused++
				case got != "+OK":
					t.Fatal(got)
				}
			}
			if used := f.nodes[2].ks.Memory().Used; used > least || used < least*2/3 {
				t.Errorf("the smallest node holds %d bytes of %d", used, least)
			}
			if evicts := policy != "noeviction"; evicts == (refused > 0) {
				t.Errorf("%d writes were refused", refused)
			}
		})
	}
}
