package budget

import (
	"testing"

	"github.com/cachedserver/cached/server/store"
)

func TestPrefixesWithTheSamePolicyShareAPool(t *testing.T) {
	c := newTrio(0, 100, 100, 100)
	pl, local := c.planners[0], c.locals[0]
	local.Groups = []store.Group{{}, {Prefix: "cold:", Evicts: true, Pool: "allkeys-lru"}, {Prefix: "hot:", Evicts: true, Pool: "allkeys-lru"}}
	local.Led = []Partition{{0, []Usage{{}, {"cold:", 50 * mib, 0, 50 * mib, 2}, {"hot:", 50 * mib, 0, 50 * mib, 1}}}}
	pl.Update(local)

	cold := 0
	for range 100 {
		if x, _ := pl.NextEviction(); x.Prefix == "cold:" {
			cold++
		}
		pl.Evicted()
	}
	if cold < 98 {
		t.Errorf("the cold prefix had %d of 100 evictions, want all", cold)
	}
}

func TestPercentageQuotaIgnoresAMisfit(t *testing.T) {
	c := newTrio(50*mib, 100, 100, 100)
	c.prefix = "cache:"
	for i := range c.locals {
		c.locals[i].Groups = []store.Group{{}, {Prefix: c.prefix, Percent: 60, Evicts: true}}
	}

	c.resize(2, 4)
	c.run(misfitGrace / 2)
	c.expect(t, "one node has shrunk", 50, true)

	c.resize(2, 100)
	c.run(100)
	c.resize(2, 70)
	c.run(2000)
	c.expect(t, "one node is smaller, and has room for the keys", 50, true)

	c.resize(2, 100)
	c.stored = 62 * mib
	c.run(2000)
	c.expect(t, "above the quota", 60, true)
}
