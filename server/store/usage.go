package store

// Group describes keys that one instance of a policy orders: the keys of a prefix that has
// a quota or a policy, or all other keys.
type Group struct {
	Prefix  string // "" for all other keys
	Quota   int64  // bytes; 0: none
	Percent int64  // quota in percent of maxmemory; 0: none
	Evicts  bool   // its policy is not noeviction
	Pool    string // its policy, or "" if that is the node's; coldness is comparable within a Pool
}

// Groups returns the group of all other keys, followed by the prefixes in order of their names.
func (ks *Keyspace) Groups() []Group {
	list := []Group{ks.describe(nil)}
	if gs := ks.groups.now.Load(); gs != nil {
		for _, g := range gs.all {
			list = append(list, ks.describe(g))
		}
	}
	return list
}

// Group returns the group of a prefix, or that of all other keys if the prefix has none.
func (ks *Keyspace) Group(prefix string) Group { return ks.describe(ks.groups.now.Load().find(prefix)) }

func (ks *Keyspace) describe(g *prefixGroup) Group {
	node := ks.scheme.Load()
	if g == nil {
		return Group{Evicts: node.kind != ""}
	}
	r, sc := g.rule.Load(), ks.schemeOf(g)
	group := Group{Prefix: g.name, Quota: r.quota, Percent: r.percent, Evicts: sc.kind != ""}
	if sc.pool() != node.pool() {
		group.Pool = sc.pool()
	}
	return group
}

// Capacity returns the largest Dataset that fits into maxmemory with the current overhead
// and the memory charged for buffers. It is meaningless without a maxmemory.
func (ks *Keyspace) Capacity() int64 {
	return min(ks.limit.Load()-ks.overhead.Load(), ks.maxMemory.Load()) - ks.external.Total()
}

// PartitionSize is PartitionBytes without a lock. It lags as Over does.
func (ks *Keyspace) PartitionSize(p int) int64 { return ks.partitionSizes[p].Load() }

// Protected returns the bytes of a group in a partition that its policy may not evict.
// It does not wait for a locked stripe, and uses the last known value for it.
func (ks *Keyspace) Protected(p int, prefix string) (bytes int64) {
	g, part := ks.groups.now.Load().find(prefix), ks.of(p)
	if g == nil && prefix != "" {
		return 0
	}
	for i := range part {
		s, known := &part[i], &part[i].protected
		if g != nil {
			known = &g.parts[s.number].protected
		}
		if s.mu.TryLock() {
			known.Store(s.protectedBytes(g))
			s.mu.Unlock()
		}
		bytes += known.Load()
	}
	return bytes
}

// protectedBytes is Protected for one stripe. A nil group stands for all other keys.
func (s *stripe) protectedBytes(g *prefixGroup) int64 {
	if g != nil {
		if h := s.prefixes.ofGroup(g); h != nil {
			return h.scheme.protected(h.Bytes, h.classBytes)
		}
		return 0
	}
	bytes, sum := s.dataset, classBytes{}
	for _, ix := range s.ids {
		if ix != nil && ix.db >= 0 && !ix.marks {
			sum = classBytes{sum.volatile + ix.volatile, sum.values + ix.values}
		}
	}
	for i := range s.prefixes {
		if h := &s.prefixes[i]; h.group != nil {
			bytes, sum = bytes-h.Bytes, classBytes{sum.volatile - h.volatile, sum.values - h.values}
		}
	}
	return max(s.scheme.protected(bytes, sum), 0)
}

// protectedStored returns the protected bytes of all groups. It assumes that all values compress equally well.
func (s *stripe) protectedStored() int64 {
	bytes := s.protectedBytes(nil)
	for i := range s.prefixes {
		if h := &s.prefixes[i]; h.group != nil {
			bytes += h.scheme.protected(h.Bytes, h.classBytes)
		}
	}
	return bytes - int64(float64(bytes)*float64(s.saved)/float64(max(s.dataset, 1)))
}

// classBytes counts the bytes of the entries to which a scheme can be limited.
type classBytes struct {
	volatile int64 // entries with a TTL
	values   int64 // cached values, which include those entries
}

func (b *classBytes) add(e entry, bytes int64) {
	if e[0]&hasTTL != 0 {
		b.volatile += bytes
	}
	if e.isValue() {
		b.values += bytes
	}
}

// protected returns how many of the given bytes the scheme may not evict.
func (sc *scheme) protected(bytes int64, of classBytes) int64 {
	switch {
	case sc.kind == "":
		return bytes
	case sc.volatile:
		return bytes - of.volatile
	case sc.values:
		return bytes - of.values
	}
	return 0
}

// Coldness ranks the next victim of a group in a partition: larger is colder, and 0 means that
// there is no victim. With several partitions the rank derives from wall-clock time, so it is
// comparable between nodes. It does not wait for a locked stripe, and uses the last known value for it.
func (ks *Keyspace) Coldness(p int, prefix string) (coldest uint64) {
	g, part := ks.groups.now.Load().find(prefix), ks.of(p)
	if g == nil && prefix != "" {
		return 0
	}
	for i := range part {
		s := &part[i]
		if s.mu.TryLock() {
			s.victimOf(g)
			s.mu.Unlock()
		}
		coldest = max(coldest, ks.coldOf(g, s.number).Load())
	}

	if coldest == 0 && ks.schemeOf(g).records && ks.hasParked(p) {
		return OnlyParked
	}
	return coldest
}
