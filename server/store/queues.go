package store

// mayBeQueue reports whether a key is a list or stream for which no rule has chosen an eviction policy.
func (s *stripe) mayBeQueue(db int, key []byte, kind Kind) bool {
	if kind != List && kind != Stream {
		return false
	}
	_, rule := s.prefixes.match(db, key)
	return rule == nil || rule.follow
}

// noteQueue records the creation of a collection for Queues.
func (db *DB) noteQueue(key []byte, kind Kind) {
	ks := db.v.ks
	if (kind == List || kind == Stream) && !ks.queues.Load() && db.n != ks.stagesDB() && db.v.stripe(db.v.hashOf(key)).mayBeQueue(db.n, key, kind) {
		ks.queues.Store(true)
	}
}

// Queues reports whether a list or stream was ever created outside the rules that have their own eviction policy.
func (ks *Keyspace) Queues() bool { return ks.queues.Load() }

// EvictedQueues returns how many such lists and streams were evicted. A key with a TTL counts as cached data instead.
func (ks *Keyspace) EvictedQueues() uint64 { return ks.evictedQueues.Load() }
