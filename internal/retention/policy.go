package retention

import (
	"cmp"
	"strings"
)

// Under these policies, no cached value outlives the tag set or counter that would invalidate it. Their names start
// with "volatile-" because libraries check for that: Symfony then trusts its tag sets, and BullMQ and Sidekiq still
// warn, because their locks can be evicted.
const (
	ValuesOnly  = "volatile-or-string" // never evicts a collection or an integer without a TTL
	ValuesFirst = "volatile-first"     // evicts any key, but a tag set or counter only after the values that it could describe
)

// Adaptive is the policy whose algorithm ValuesOnly and ValuesFirst use. In a rule, it works like ValuesFirst.
const Adaptive = "allkeys-adaptive"

// Scope names the keys that a policy may evict: "allkeys", ValuesOnly, "volatile" or "noeviction".
func Scope(policy string) string {
	switch policy {
	case ValuesOnly:
		return ValuesOnly
	case ValuesFirst:
		return "allkeys"
	}
	scope, _, _ := strings.Cut(policy, "-")
	return scope
}

// EvictsValues reports whether a policy may evict cached values that have no TTL.
func EvictsValues(policy string) bool { return policy == ValuesOnly || Scope(policy) == "allkeys" }

// Ranking returns Adaptive for the policies that use its algorithm, and any other policy unchanged.
func Ranking(policy string) string {
	if policy == ValuesOnly || policy == ValuesFirst {
		return Adaptive
	}
	return policy
}

// ServerPolicy returns the maxmemory-policy setting from the fields of INFO, whichever database is selected.
func ServerPolicy(info map[string]string) string {
	return cmp.Or(info["cached_maxmemory_policy"], info["maxmemory_policy"])
}
