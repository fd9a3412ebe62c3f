package store

import "github.com/cachedserver/cached/internal/layout"

// Fit is how a write fits into the quota of its key's prefix.
type Fit uint8

const (
	// Fits: there is room, or no quota.
	Fits Fit = iota
	// Crowded: other keys of the prefix have to go first.
	Crowded
	// Full: nothing of the prefix may go, or its quota is too small for the write alone.
	Full
)

// Bounded tells whether any prefix has a quota.
func (ks *Keyspace) Bounded() bool {
	gs := ks.groups.now.Load()
	return gs != nil && gs.bounded
}

// Hosted tells a keyspace of partitions how many of a kind hold keys here, for PrefixUse.Quota.
func (ks *Keyspace) Hosted(kind layout.Kind, n int) { ks.hosted[kind].Store(int64(n)) }

// mayHold reports whether partitions of a kind can have keys of a group.
func (ks *Keyspace) mayHold(kind layout.Kind, g *prefixGroup) bool {
	return g.database == noDatabase || ks.Layout().KindIn(g.database) == kind
}

// spread counts the partitions that can have keys of a group, and those of them that are stored here.
func (ks *Keyspace) spread(g *prefixGroup) (total, hosted int64) {
	for _, kind := range layout.Kinds {
		if ks.mayHold(kind, g) {
			total, hosted = total+int64(ks.Layout().Of(kind).Count()), hosted+ks.hosted[kind].Load()
		}
	}
	total = max(total, 1)
	return total, min(max(hosted, 1), total)
}

// quotaOf returns the quota of a group in bytes, or 0 if it has none.
func (ks *Keyspace) quotaOf(g *prefixGroup) int64 {
	r := g.rule.Load()
	if r.percent > 0 {
		return ks.MaxMemory() / 100 * r.percent
	}
	return r.quota
}

// localQuota returns the part of a group's quota that evenly spread keys take on this node.
func (ks *Keyspace) localQuota(g *prefixGroup) int64 {
	if g.rule.Load().percent == 0 {
		total, hosted := ks.spread(g)
		return ks.quotaOf(g) * hosted / total
	}
	return ks.quotaOf(g)
}

// SetPrefixRoom records the largest write that the quota of a prefix admits in a partition. Only the
// cluster knows the size of the prefix in other partitions. stored is the PrefixBytes that room is based on.
func (ks *Keyspace) SetPrefixRoom(p int, name string, stored, room int64) {
	if g := ks.groups.now.Load().find(name); g != nil {
		g.parts[ks.firstStripe(p)].elsewhere.Store(ks.quotaOf(g) - stored - room)
	}
}

// bytesIn is what a group has in a partition.
func (ks *Keyspace) bytesIn(g *prefixGroup, p int) (n int64) {
	lo, hi := ks.bounds(p)
	parts := g.parts[lo:hi]
	for i := range parts {
		n += parts[i].bytes.Load()
	}
	return n
}

// mostlyProtected reports whether over half of a group's bytes in a partition were protected when last measured.
func (ks *Keyspace) mostlyProtected(g *prefixGroup, p int) bool {
	var protected int64
	for i, end := ks.bounds(p); i < end; i++ {
		protected += g.parts[i].protected.Load()
	}
	return protected > ks.bytesIn(g, p)/2
}

// boundOf is the group that bounds a key, nil if none does, and the key's stripe.
func (ks *Keyspace) boundOf(db int, key []byte) (g *prefixGroup, stripe int) {
	gs := ks.groups.now.Load()
	if gs == nil || !gs.bounded {
		return nil, 0
	}
	s := ks.stripeIn(db, key)
	p := s.quotaRule(db, key)
	if p == nil {
		return nil, 0
	}
	return gs.find(p.Name), s.number
}

func (s *stripe) quotaRule(db int, key []byte) *Prefix {
	if p := ruleFor(s.ledger.Load().Prefixes(), s.region().kind, db, key); p != nil && p.hasQuota() {
		return p
	}
	return nil
}

// QuotaPrefix returns the name of the rule whose quota limits a key, by the rules of the given partition. That must be
// of the key's kind. It need not be the key's partition, whose replica on this node may lag or be missing. It takes no lock.
func (ks *Keyspace) QuotaPrefix(partition, db int, key []byte) (name string) {
	if p := ks.stripes[ks.firstStripe(partition)].quotaRule(db, key); p != nil {
		return p.Name
	}
	return ""
}

// FitPrefix is Fit for a key whose prefix is known.
func (ks *Keyspace) FitPrefix(name string, db int, key []byte, bytes int64) Fit {
	fit, _ := ks.fit(ks.groups.now.Load().find(name), ks.StripeOf(db, key), bytes)
	return fit
}

// Fit reports how a write of the given size fits into the quota of its key's prefix, and
// returns the prefix. It takes no lock.
func (ks *Keyspace) Fit(db int, key []byte, bytes int64) (fit Fit, name string) {
	g, stripe := ks.boundOf(db, key)
	return ks.fit(g, stripe, bytes)
}

func (ks *Keyspace) fit(g *prefixGroup, stripe int, bytes int64) (fit Fit, name string) {
	if g == nil {
		return Fits, ""
	}
	limit, held := ks.quotaOf(g), ks.heldBy(g, stripe)
	switch sc := ks.schemeOf(g); {
	case limit == 0 || held+bytes <= limit:
		return Fits, g.name
	case bytes > limit || sc.kind == "" || sc.volatile && ks.layout.Partitioned():
		return Full, g.name
	case sc.values && ks.layout.Partitioned() && ks.mostlyProtected(g, ks.stripes[stripe].partition()):
		return Full, g.name
	}
	return Crowded, g.name
}

// heldBy returns the bytes that count against the quota of a group, as the partition of a stripe knows them.
func (ks *Keyspace) heldBy(g *prefixGroup, stripe int) int64 {
	if p := ks.stripes[stripe].partition(); ks.layout.Partitioned() {
		return ks.bytesIn(g, p) + g.parts[ks.firstStripe(p)].elsewhere.Load()
	}
	return g.bytes.Load()
}

// CannotFit returns the prefix of a key of the given size if its quota does not let the key grow by
// so many bytes, whatever is evicted. Otherwise it returns "". It takes no lock.
func (ks *Keyspace) CannotFit(db int, key []byte, size, growth int64) (prefix string) {
	g, _ := ks.boundOf(db, key)
	if fit, _ := ks.Fit(db, key, growth); g != nil && fit != Fits && (size+growth > ks.quotaOf(g) || ks.schemeOf(g).kind == "") {
		return g.name
	}
	return ""
}

// PrefixBytes is what the keys of a prefix that has a quota or policy take in a partition.
func (ks *Keyspace) PrefixBytes(p int, name string) int64 {
	if g := ks.groups.now.Load().find(name); g != nil {
		return ks.bytesIn(g, p)
	}
	return 0
}

// Refused counts a write to a prefix that is full.
func (ks *Keyspace) Refused(name string) {
	if g := ks.groups.now.Load().find(name); g != nil {
		g.refused.Add(1)
	}
}

// EvictPrefixIf is EvictIf for the keys of one prefix.
func (ks *Keyspace) EvictPrefixIf(name string, now int64, needed func() bool) bool {
	g := ks.groups.now.Load().find(name)
	return g != nil && ks.evictOf(g, now, needed)
}

func (ks *Keyspace) evictOf(g *prefixGroup, now int64, needed func() bool) bool {
	if ks.freeGarbage(nil, true) || ks.expireSome(now) {
		return true
	}

	evict := func() bool {
		ks.askPolicyAgain(g.pool)
		return ks.evictFrom(g.pool, needed, Departure{CauseQuota, now})
	}
	if !ks.schemeOf(g).records {
		return evict()
	}

	ks.RankAt(now)
	return ks.evictWithCutoffs(g, now, needed, evict)
}

// EvictCrowded removes one entry of a prefix that is over its quota. false: there is
// none, or none that may go.
func (ks *Keyspace) EvictCrowded(now int64) bool {
	gs := ks.groups.now.Load()
	if gs == nil || !gs.bounded {
		return false
	}
	for _, g := range gs.all {
		crowded := func() bool {
			limit := ks.quotaOf(g)
			return limit > 0 && g.bytes.Load() > limit
		}
		if crowded() && ks.schemeOf(g).kind != "" && ks.evictOf(g, now, crowded) {
			return true
		}
	}
	return false
}
