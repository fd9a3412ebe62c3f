package store

import (
	"cmp"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/protocol"
)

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

const errOnlyCollections = protocol.ErrOOM + " With maxmemory-policy " + retention.ValuesOnly +
	", lists, hashes, sets, sorted sets and streams are evicted only if they have a TTL."

// FullError returns the error for a write that finds no memory. Under the policies of Redis, it has Redis's text.
func (ks *Keyspace) FullError() protocol.Error {
	if ks.scheme.Load().values {
		return errOnlyCollections
	}
	return protocol.ErrOOM
}
