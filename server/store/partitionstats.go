package store

// PartitionEvictions returns the number of keys evicted from this node's replica of a partition
// since the keyspace was opened or its statistics were reset.
func (ks *Keyspace) PartitionEvictions(p int) (n int64) {
	ks.eachOf(p, func(s *stripe) { n += s.evicted })
	return n
}
