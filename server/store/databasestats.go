package store

// DBCounters count the events of a database since the keyspace was opened or its statistics were reset.
type DBCounters struct{ Hits, Misses, Evicted int64 }

// countersOf returns the counters of a database in a locked stripe. Their address never changes.
func (s *stripe) countersOf(db int) *DBCounters {
	if s.counters == nil {
		s.counters = make([]DBCounters, len(s.dbs))
	}
	return &s.counters[db]
}

func (s *stripe) lookups() (hits, misses int64) {
	for _, c := range s.counters {
		hits, misses = hits+c.Hits, misses+c.Misses
	}
	return hits, misses
}

// DatabaseUse describes a database in some partitions of this node.
type DatabaseUse struct {
	DBCounters
	Keys, Bytes int64 // as Memory.Dataset counts them

	// The following fields describe its rule.
	Policy  string // "" without a rule
	Quota   int64  // the share of these partitions; 0 if there is no quota
	Refused int64  // on the whole node
}

func (s *stripe) addDatabases(uses []DatabaseUse) {
	for db := range uses {
		u := &uses[db]
		if ix := s.dbs[db]; ix != nil {
			u.Keys, u.Bytes = u.Keys+int64(ix.keys), u.Bytes+ix.dataset
		}
		if s.counters != nil {
			c := &s.counters[db]
			u.Hits, u.Misses, u.Evicted = u.Hits+c.Hits, u.Misses+c.Misses, u.Evicted+c.Evicted
		}
	}
}

// DatabaseUses returns the use of each database on this node.
func (ks *Keyspace) DatabaseUses() []DatabaseUse {
	uses := ks.describeDatabases(ks.localQuota)
	for i := range ks.stripes {
		s := &ks.stripes[i]
		s.mu.Lock()
		s.addDatabases(uses)
		s.mu.Unlock()
	}
	return uses
}

// PartitionDatabaseUses is DatabaseUses for one partition.
func (ks *Keyspace) PartitionDatabaseUses(p int) []DatabaseUse {
	uses := ks.describeDatabases(func(g *prefixGroup) int64 { return ks.partitionQuota(g, p) })
	ks.eachOf(p, func(s *stripe) { s.addDatabases(uses) })
	return uses
}

func (ks *Keyspace) describeDatabases(quota func(*prefixGroup) int64) []DatabaseUse {
	uses := make([]DatabaseUse, ks.o.Databases)
	if gs := ks.groups.now.Load(); gs != nil {
		for _, g := range gs.all {
			if g.database != noDatabase && g.database < len(uses) {
				uses[g.database] = DatabaseUse{Policy: ks.schemeOf(g).name, Quota: quota(g), Refused: g.refused.Load()}
			}
		}
	}
	return uses
}
