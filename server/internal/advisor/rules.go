package advisor

import (
	"cmp"
	"fmt"
	"hash/crc32"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/advice"
	"github.com/cachedserver/cached/server/store"
)

// smallerSizes is the number of sizes below the current one.
const smallerSizes = advice.Current

// ruleUsage describes how policies and prefix rules restrict eviction on a node. Its fields are
// exported for encoding/binary.
type ruleUsage struct {
	Checksum uint32 // of the rules; 0 if there are none

	// Shares of the node's current capacity.
	Protected float64 // keys that no policy may evict, except for those in Separate
	Separate  float64 // keys under an evicting policy other than the simulated one

	Pressure [smallerSizes]float64 // how full the fullest quota would be, or the memory with only the protected keys
	Evicted  [smallerSizes]float64 // keys that would not fit, relative to usage.Keys
}

// add combines the usage of two nodes. The node with the least room decides.
func (r *ruleUsage) add(o ruleUsage) {
	r.Checksum, r.Protected, r.Separate = max(r.Checksum, o.Checksum), max(r.Protected, o.Protected), max(r.Separate, o.Separate)
	for i := range smallerSizes {
		r.Pressure[i], r.Evicted[i] = max(r.Pressure[i], o.Pressure[i]), max(r.Evicted[i], o.Evicted[i])
	}
}

// group is a store.Group with its size on this node.
type group struct {
	store.Group
	policy                 string
	keys, bytes, protected float64
	quota                  float64 // this node's part of it; 0 if there is none
}

// measureGroups returns the keys without a quota or policy, followed by the prefixes that have one.
func measureGroups(ks *store.Keyspace, u usage) []group {
	groups := []group{{Group: ks.Group(""), keys: float64(u.Keys), bytes: float64(u.Dataset)}}
	if len(ks.Groups()) > 1 {
		for _, use := range ks.PrefixUses() {
			if g := (group{Group: ks.Group(use.Name), policy: use.Policy, keys: float64(use.Keys), bytes: float64(use.Bytes), quota: float64(use.Quota)}); g.Prefix != "" {
				groups[0].keys, groups[0].bytes = max(groups[0].keys-g.keys, 0), max(groups[0].bytes-g.bytes, 0)
				groups = append(groups, g)
			}
		}
	}
	for i := range groups {
		for p := range max(ks.Layout().Limit(), 1) {
			groups[i].protected += float64(ks.Protected(p, groups[i].Prefix))
		}
	}
	return groups
}

// measureRules takes the usage of all keys, and the number of keys that the simulations cover.
func measureRules(ks *store.Keyspace, u usage, groups []group, simulatedKeys int64) (r ruleUsage) {
	if u.MaxMemory == 0 {
		return r
	}
	policy, _ := simulatedPolicy(ks)
	capacity := float64(max(u.Capacity[advice.Current], 1))
	for _, g := range groups {
		if g.Evicts && retention.Ranking(cmp.Or(g.policy, ks.Policy())) != policy {
			r.Separate += g.bytes / capacity
		} else {
			r.Protected += g.protected / capacity
		}
		if g.Prefix != "" {
			r.Checksum = crc32.Update(r.Checksum, crc32.IEEETable, fmt.Append(nil, g.Group, g.policy))
		}
	}
	for i := range smallerSizes {
		pressure, evicted := fitGroups(groups, advice.Factors[i]*float64(u.MaxMemory), float64(max(u.Capacity[i], 1)))
		r.Pressure[i], r.Evicted[i] = pressure, evicted/float64(max(simulatedKeys, 1))
	}
	return r
}

// fitGroups returns the ruleUsage.Pressure of a smaller node, and the number of keys that it would evict.
func fitGroups(groups []group, maxMemory, capacity float64) (pressure, evicted float64) {
	var protected, evictableBytes, evictableKeys float64
	for _, g := range groups {
		keysPerByte, evictable := g.keys/max(g.bytes, 1), max(g.bytes-g.protected, 0)
		if quota := maxMemory * float64(g.Percent) / 100; quota > 0 {
			excess := min(max(g.bytes-quota, 0), evictable)
			pressure, evicted, evictable = max(pressure, g.bytes/quota), evicted+excess*keysPerByte, evictable-excess
		}
		protected, evictableBytes, evictableKeys = protected+g.protected, evictableBytes+evictable, evictableKeys+evictable*keysPerByte
	}
	excess := min(max(protected+evictableBytes-capacity, 0), evictableBytes)
	// The capacity assumes the mean compression ratio, which the protected keys may not reach.
	return max(pressure, protected/min(capacity, maxMemory)), evicted + evictableKeys*excess/max(evictableBytes, 1)
}
