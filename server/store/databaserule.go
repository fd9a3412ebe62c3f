package store

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/retention"
)

// A database rule is a Prefix with a reserved name and a policy. It selects keys by their database, and is
// otherwise stored, replicated and grouped like any other rule. See "Database rules" in server/MEMORY.md.

// noDatabase is the database of a rule that selects keys by their prefix.
const noDatabase = -1

// DatabaseRule returns the name of the rule for a database.
func DatabaseRule(db int) string { return retention.DatabaseRule(db) }

// RuleDatabase returns the database that a rule selects. It returns false for the name of a prefix rule.
func RuleDatabase(name string) (db int, ok bool) { return retention.RuleDatabase(name) }

// exclusive reports whether a database rule overrides all prefix rules. Otherwise, an application could exceed the quota of
// its protected data by its choice of key names. A rule that evicts is never exclusive, because a prefix may protect keys.
func (p *Prefix) exclusive() bool { return p.forDatabase && p.hasQuota() && p.Policy == noEviction }

// ruleFor returns the rule whose policy and quota apply to a key in a partition of the given kind, or nil.
// It is stripePrefixes.match for callers without a lock. The rules must be sorted by name.
func ruleFor(rules []Prefix, kind layout.Kind, db int, key []byte) *Prefix {
	var longest, governor, database *Prefix // longest is nil if the longest prefix has no quota or policy
	for i := range rules {                  // a later match is longer
		switch p := &rules[i]; {
		case p.forDatabase && p.database == db:
			database = p
		case !p.matches(key):
		case p.governs(kind):
			longest, governor = p, p
		default:
			longest = nil
		}
	}

	switch {
	case database == nil:
		return longest
	case database.exclusive():
		return database
	}
	return cmp.Or(governor, database)
}

// SetClusterRules records the rules in the cluster's metadata, for CurrentRules.
func (ks *Keyspace) SetClusterRules(rules []Prefix) {
	for i := range rules {
		rules[i].derive()
	}
	ks.clusterRules.Store(&rules)
}

// CurrentRules returns all rules, sorted by name. It takes no lock. In a cluster they come from the metadata, because
// the node need not store any partition. A partition can lag behind them, so applying an entry must not depend on them.
func (ks *Keyspace) CurrentRules() []Prefix {
	if rules := ks.clusterRules.Load(); rules != nil {
		return *rules
	}
	return ks.ledger(0).Prefixes()
}

// DatabasePolicy returns the maxmemory-policy that acts like the rule of a database, or "" if it has no rule.
func (ks *Keyspace) DatabasePolicy(db int) string {
	rules := ks.CurrentRules()
	for i := range rules {
		switch p := &rules[i]; {
		case !p.forDatabase || p.database != db:
		case p.Policy == retention.Adaptive:
			return retention.ValuesFirst
		default:
			return p.Policy
		}
	}
	return ""
}

// IsCache reports whether CurrentRules gives a database a policy that may evict all of its cached values.
func (ks *Keyspace) IsCache(db int) bool { return retention.EvictsValues(ks.DatabasePolicy(db)) }

// EvictsDurable reports whether the node's policy or any of the CurrentRules may evict keys outside the cache partitions.
func (ks *Keyspace) EvictsDurable() bool {
	return ks.Policy() != "noeviction" || slices.ContainsFunc(ks.CurrentRules(), func(p Prefix) bool {
		return p.Policy != "" && p.Policy != "noeviction" && (!p.forDatabase || ks.Layout().KindIn(p.database) == layout.Durable)
	})
}

// EvictsValues reports whether the node's policy may evict all cached values.
func (ks *Keyspace) EvictsValues() bool { return retention.EvictsValues(ks.Policy()) }

// ProtectingPrefixes returns the prefixes in CurrentRules that keep keys from eviction in a database for which IsCache holds.
func (ks *Keyspace) ProtectingPrefixes(db int) (names []string) {
	for _, p := range ks.CurrentRules() {
		if !p.forDatabase && p.governs(ks.Layout().KindIn(db)) && ks.protects(&p) {
			names = append(names, p.Name)
		}
	}
	return names
}

// PrefixProtects reports whether one of the ProtectingPrefixes applies to a key in a cache database.
func (ks *Keyspace) PrefixProtects(key []byte) (protects bool) {
	rules := ks.CurrentRules()
	for i := range rules { // a longer prefix of the key sorts after a shorter one
		if p := &rules[i]; p.Governed() && p.matches(key) {
			protects = ks.protects(p)
		}
	}
	return protects
}

func (ks *Keyspace) protects(p *Prefix) bool {
	return !retention.EvictsValues(cmp.Or(p.Policy, ks.Policy()))
}

// ofDatabase returns the rule of a database, or nil.
func (hs stripePrefixes) ofDatabase(db int) *stripePrefix {
	for i := len(hs) - 1; i >= 0 && hs[i].database != noDatabase; i-- {
		if hs[i].database == db {
			return &hs[i]
		}
	}
	return nil
}

// onlyDatabases reports whether there are rules and none is for a prefix, so that the key does not matter.
func (hs stripePrefixes) onlyDatabases() bool { return len(hs) > 0 && hs[0].database != noDatabase }

// match returns the rule whose policy applies to a key, or nil for the node's policy. Unless that is a prefix rule, it also
// returns the key's longest prefix if that has no quota or policy. In a database with a rule, such a passive prefix has no say in eviction.
func (hs stripePrefixes) match(db int, key []byte) (passive, governor *stripePrefix) {
	governor = hs.ofDatabase(db)
	for i := 0; i < len(hs) && hs[i].database == noDatabase; i++ {
		switch h := &hs[i]; {
		case len(key) < len(h.Name) || string(key[:len(h.Name)]) != h.Name:
		case h.group == nil && governor == nil:
			return h, nil
		case h.group == nil:
			passive = cmp.Or(passive, h)
		case governor == nil || !governor.exclusive:
			return nil, h
		}
	}
	return passive, governor
}

// prefixFor returns the prefix rule whose statistics include a key, or nil.
func (hs stripePrefixes) prefixFor(db int, key []byte) *stripePrefix {
	passive, governor := hs.match(db, key)
	if governor != nil && governor.database == noDatabase {
		return governor
	}
	return passive
}

// countedBy returns the rules whose statistics include a key. Either may be nil.
func (hs stripePrefixes) countedBy(db int, key []byte) (rules [2]*stripePrefix) {
	if hs != nil {
		rules[0], rules[1] = hs.match(db, key)
	}
	return rules
}
