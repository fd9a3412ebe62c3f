package advisor

import (
	"math"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/store"
)

// Keys under noeviction hit and miss alike at every size. If other keys are evictable, the simulations therefore
// omit these keys and their memory. Otherwise they would evict idle sessions to make room for cached data.

// simulatedPolicy returns the ranking of maxmemory-policy, or that of the rules if only they allow eviction. The
// alphabetical order prefers allkeys-adaptive, and gives all nodes the same result.
func simulatedPolicy(ks *store.Keyspace) (policy string, fromRule bool) {
	policy = retention.Ranking(ks.Policy())
	if policy != noEviction {
		return policy, false
	}

	for _, rule := range ks.CurrentRules() {
		if own := retention.Ranking(rule.Policy); own != "" && own != noEviction && (!fromRule || own < policy) {
			policy, fromRule = own, true
		}
	}
	return policy, fromRule
}

const noEviction = "noeviction"

// measure returns a sample without accesses. u describes all keys of the node, and led lists the partitions in u.Led.
func measure(ks *store.Keyspace, u usage, led []int) sample {
	groups := measureGroups(ks, u)
	s := sample{usage: u}
	if ks.Evicts() {
		s.usage = evictableUsage(ks, u, groups, led)
	}
	s.rules = measureRules(ks, u, groups, s.Keys)
	return s
}

// evictableUsage reduces a node's usage to the groups that have an evicting policy.
func evictableUsage(ks *store.Keyspace, u usage, groups []group, led []int) usage {
	var omitted int64
	var quotas [numSizes]float64 // infinite unless every evicting group has one
	for _, g := range groups {
		if g.Evicts {
			for i, factor := range advice.Factors {
				quotas[i] += g.quotaAt(factor)
			}
			continue
		}

		u.Keys, omitted = max(u.Keys-int64(g.keys), 0), omitted+int64(g.bytes)
		for _, p := range led {
			u.Led = max(u.Led-ks.Protected(p, g.Prefix), 0)
		}
	}

	u.Dataset = max(u.Dataset-omitted, 0)
	for i, capacity := range u.Capacity {
		u.Capacity[i] = int64(min(float64(max(capacity-omitted, 0)), quotas[i]))
	}
	return u
}

// quotaAt returns the bytes that the group may hold on this node with a multiple of its maxmemory.
func (g *group) quotaAt(factor float64) float64 {
	switch {
	case g.quota == 0:
		return math.Inf(1)
	case g.Percent > 0:
		return factor * g.quota
	}
	return g.quota
}
