package store

import "cmp"

// Protects reports whether CurrentRules, or else the node's policy, forbids the eviction of a key. It takes no lock.
func (ks *Keyspace) Protects(db int, key []byte) bool {
	var longest, governor, database *Prefix
	rules := ks.CurrentRules()
	for i := range rules { // sorted, so a later match is longer
		switch p := &rules[i]; {
		case p.forDatabase && p.database == db:
			database = p
		case p.forDatabase || len(key) < len(p.Name) || string(key[:len(p.Name)]) != p.Name:
		case p.Governed():
			longest, governor = p, p
		default:
			longest = p
		}
	}

	// As in match, a prefix without a quota or policy has a say only if the database has no rule.
	rule := longest
	if database != nil {
		rule = cmp.Or(governor, database)
	}
	if rule != nil && rule.Policy != "" {
		return rule.Policy == noEviction
	}
	return ks.Policy() == noEviction
}
