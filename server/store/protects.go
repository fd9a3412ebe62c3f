package store

import (
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/protocol"
)

// Protects reports whether CurrentRules, or else the node's policy, forbids the eviction of a key. It takes no lock.
func (ks *Keyspace) Protects(db int, key []byte) bool {
	if rule := ruleFor(ks.CurrentRules(), ks.Layout().KindIn(db), db, key); rule != nil && rule.Policy != "" {
		return rule.Policy == noEviction
	}
	return ks.Policy() == noEviction
}

const errOnlyCollections = protocol.ErrOOM + " With maxmemory-policy " + retention.ValuesOnly +
	", integers, lists, hashes, sets, sorted sets and streams are evicted only if they have a TTL."

// FullError returns the error for a write that finds no memory. Under the policies of Redis, it has Redis's text.
func (ks *Keyspace) FullError() protocol.Error {
	if ks.scheme.Load().values {
		return errOnlyCollections
	}
	return protocol.ErrOOM
}
