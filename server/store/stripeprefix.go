package store

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/eviction"
)

// stripePrefix is what a stripe has of the keys of a prefix.
type stripePrefix struct {
	PrefixUse
	group  *prefixGroup  // nil: its entries are the node's policy's
	follow bool          // it has no policy of its own, but the node's
	scheme *scheme       // of policy
	policy *prefixPolicy // its policy; nil: nothing of it is let go

	database  int  // that it selects, or noDatabase
	direct    bool // its policy uses handles as slots; see prefixPolicy
	exclusive bool // see Prefix.exclusive

	hasPrefixQuota bool
	stamps         *index // see quotaIndex

	classBytes // parts of Bytes

	expired int64 // keys, while removals are recorded
}

// stripePrefixes are those of a stripe, the longest names first and database rules last; nil where there are none.
type stripePrefixes []stripePrefix

// ofGroup is the one of a group.
func (hs stripePrefixes) ofGroup(g *prefixGroup) *stripePrefix {
	for i := range hs {
		if hs[i].group == g {
			return &hs[i]
		}
	}
	return nil
}

// countEntry adds keys and bytes to the rules of an entry.
func (s *stripe) countEntry(e entry, keys, bytes int64) {
	for _, h := range s.prefixes.countedBy(s.ids[e.index()].home, s.key(e)) {
		if h == nil {
			continue
		}
		s.count(h, keys, bytes)
		h.classBytes.add(e, bytes)
	}
}

// resetCounts sets the keys and bytes of a prefix to zero.
func (s *stripe) resetCounts(h *stripePrefix) {
	s.count(h, -h.Keys, -h.Bytes)
	h.classBytes = classBytes{}
}

func (s *stripe) count(h *stripePrefix, keys, bytes int64) {
	h.Keys += keys
	h.Bytes += bytes
	if h.group != nil {
		h.group.bytes.Add(bytes)
		h.group.parts[s.number].bytes.Add(bytes)
	}
}

// prefixOf is the rule that has a policy for an entry, though it may know others only
// (volatile), or none; nil: the node's policy is for it.
func (s *stripe) prefixOf(e entry) *stripePrefix {
	db := s.ids[e.index()].home
	if s.prefixes.onlyDatabases() {
		return s.prefixes.ofDatabase(db)
	}
	_, governor := s.prefixes.match(db, s.key(e))
	return governor
}

// policyFor is the policy of a prefix for an entry, nil: none.
func (h *stripePrefix) policyFor(e entry) eviction.Policy {
	if h.policy == nil || !h.scheme.covers(e) {
		return nil
	}
	return h.policy
}

// resetPolicy gives a prefix an empty policy.
func (s *stripe) resetPolicy(h *stripePrefix, sc *scheme) {
	h.scheme, h.policy = sc, nil
	if p := sc.policy(s.ks.o.Stripes); p != nil {
		at := &s.slots
		if h.direct {
			at = nil
		}
		h.policy = newPrefixPolicy(p, at)
		setSparer(p, &sparer{s: s, group: h.group, prefix: h.policy})
	}
	h.group.parts[s.number].cold.Store(coldnessUnknown)
}

// adoptPrefixes begins to count for the prefixes of the Ledger, and makes entries
// known to the policies that they belong to. No entry is lost, and those that stay where
// they are keep their place there. The stripe is locked; others see the groups by regroup.
func (s *stripe) adoptPrefixes() { s.adoptRules(true) }

// reassigns reports whether a change of one rule may give an entry another policy or group. If not, the change
// visits no key, so an application can be added or resized without a pause for the others.
func (s *stripe) reassigns(name string) bool {
	db, ok := RuleDatabase(name)
	if !ok || slices.ContainsFunc(s.prefixes, func(h stripePrefix) bool { return h.Name == name && h.database == noDatabase }) {
		return true
	}
	if !slices.ContainsFunc(s.ids, func(ix *index) bool { return ix != nil && ix.home == db && ix.keys > 0 }) {
		return false
	}
	was := s.prefixes.ofDatabase(db)
	return was == nil || !slices.ContainsFunc(s.ledger.Load().Prefixes(), func(p Prefix) bool {
		return p.Name == name && p.Policy == was.scheme.name && p.exclusive() == was.exclusive
	})
}

// adoptRules is adoptPrefixes. Without reassign, every entry must keep its rules.
func (s *stripe) adoptRules(reassign bool) {
	if s.prefixes == nil && len(s.ledger.Load().Prefixes()) == 0 {
		return
	}
	s.noteLevels()
	for s.advance() { // one change after the other
	}
	old := s.prefixes
	for i := 0; reassign && i < len(old); i++ {
		s.resetCounts(&old[i])
	}
	s.prefixes = s.newPrefixes(old)
	if s.noteTicking(); reassign {
		s.reassign(old)
	}
	for i := range old {
		if g := old[i].group; g != nil {
			s.ks.leave(g)
		}
	}
}

// noteLevels counts the stripe among those with levels of consistency.
func (s *stripe) noteLevels() {
	was := s.leveled
	s.leveled = slices.ContainsFunc(s.ledger.Load().Prefixes(), func(p Prefix) bool { return p.Leveled })
	switch {
	case s.leveled && !was:
		s.ks.leveled.Add(1)
	case was && !s.leveled:
		s.ks.leveled.Add(-1)
	}
}

// newPrefixes makes those of the Ledger's prefixes, which take over what stays the same.
func (s *stripe) newPrefixes(old stripePrefixes) (list stripePrefixes) {
	all := s.ledger.Load().Prefixes()
	handlesTaken := s.policy != nil
	for i := range all {
		p := &all[i]
		h := stripePrefix{PrefixUse: PrefixUse{Name: p.Name}, follow: p.Policy == "", database: noDatabase}
		h.hasPrefixQuota = p.hasQuota() && !p.forDatabase
		if p.forDatabase {
			h.database, h.direct, h.exclusive = p.database, !handlesTaken && p.Policy != noEviction, p.exclusive()
			handlesTaken = handlesTaken || h.direct
		}

		was := slices.IndexFunc(old, func(o stripePrefix) bool { return o.Name == p.Name })
		if was >= 0 {
			h.Hits, h.Misses, h.Evicted = old[was].Hits, old[was].Misses, old[was].Evicted
			h.Keys, h.Bytes, h.classBytes, h.expired = old[was].Keys, old[was].Bytes, old[was].classBytes, old[was].expired
			h.stamps = old[was].stamps
		}
		if p.governs(s.region().kind) {
			h.group = s.ks.join(p)
			sc := h.group.rule.Load().scheme
			if sc == nil {
				sc = s.scheme
			}
			if was >= 0 && old[was].group != nil && old[was].scheme.equal(sc) {
				h.scheme, h.policy = old[was].scheme, old[was].policy
			} else {
				s.resetPolicy(&h, sc)
			}
		}
		list = append(list, h)
	}
	slices.SortStableFunc(list, func(a, b stripePrefix) int {
		return cmp.Or(a.database-b.database, len(b.Name)-len(a.Name))
	})
	return list
}

// reassign counts all entries for their prefixes, and has each known to the policy that it
// belongs to: those that leave another, in their order there; then those that none knew.
func (s *stripe) reassign(old stripePrefixes) {
	s.noteTicking()
	s.quotas = nil
	known := make([]uint64, s.heap.Handles()/64+1)
	var moves []uint32
	leave := func(p eviction.Policy) {
		first := len(moves)
		p.Each(func(handle uint32) bool {
			known[handle/64] |= 1 << (handle % 64)
			if s.policyOf(handle, s.heap.Bytes(handle)) != p {
				moves = append(moves, handle)
			}
			return true
		})
		for _, handle := range moves[first:] {
			p.Remove(handle)
		}
	}
	if s.policy != nil {
		leave(s.policy)
	}
	for i := range old {
		if sh := old[i].policy; sh != nil {
			leave(sh)
		}
	}
	for _, handle := range moves {
		s.introduce(handle)
	}
	s.eachEntry(func(handle uint32) {
		e := entry(s.heap.Bytes(handle))
		if s.isMark(e) {
			return
		}
		s.countEntry(e, 1, s.charge(e))
		if known[handle/64]>>(handle%64)&1 == 0 {
			s.introduce(handle)
		}
	})
	if !s.prefixPolicies {
		s.slots = slots{}
	}
	s.countQuotaStamps()
	s.cold.Store(coldnessUnknown)
	s.remeasure()
}

// introduce makes an entry known to its policy, if it has one.
func (s *stripe) introduce(handle uint32) {
	e := entry(s.heap.Bytes(handle))
	s.restamp(handle, e, ancient)
	if p := s.policyOf(handle, e); p != nil {
		p.Add(handle, s.facts(p, e, s.sum(s.key(e))))
	}
}

// eachEntry visits all entries, those of flushed databases too.
func (s *stripe) eachEntry(visit func(handle uint32)) {
	for _, ix := range s.ids {
		for from := uint64(0); ix != nil && from < 1<<32; {
			from = ix.next(from, func(_, handle uint32) bool {
				visit(handle)
				return true
			})
		}
	}
}

// noteTicking notes what the stripe's ticks depend on.
func (s *stripe) noteTicking() {
	s.prefixPolicies, s.ticking, s.recording = false, s.scheme.ticking, s.scheme.records
	for i := range s.prefixes {
		if sh := s.prefixes[i].policy; sh != nil {
			s.prefixPolicies = true
			s.ticking = s.ticking || sh.NeedsTick()
			s.recording = s.recording || s.prefixes[i].scheme.records
		}
	}
}

// followPolicy has prefixes without a policy of their own follow the node's to another. It
// takes as long as counting the stripe's entries does.
func (s *stripe) followPolicy(sc *scheme) {
	old, changed := slices.Clone(s.prefixes), false
	for i := range s.prefixes {
		if h := &s.prefixes[i]; h.group != nil && h.follow && !h.scheme.equal(sc) {
			s.resetPolicy(h, sc)
			changed = true
		}
	}
	if !changed {
		return
	}
	for i := range s.prefixes {
		s.resetCounts(&s.prefixes[i])
	}
	s.reassign(old)
}

// clearPrefixes empties the prefixes of a stripe that has become empty itself.
func (s *stripe) clearPrefixes() {
	s.slots = slots{}
	for i := range s.prefixes {
		h := &s.prefixes[i]
		s.resetCounts(h)
		if h.group == nil {
			continue
		}
		sc := h.scheme
		if h.follow {
			sc = s.ks.scheme.Load()
		}
		s.resetPolicy(h, sc)
	}
	s.noteTicking()
	s.countQuotaStamps()
}

// policyBytes is what policies take.
func (s *stripe) policyBytes() (n int64) {
	if s.policy != nil {
		n = int64(s.policy.Bytes()) + s.changeBytes()
	}
	for i := range s.prefixes {
		if sh := s.prefixes[i].policy; sh != nil {
			n += int64(sh.Bytes())
		}
	}
	return n + s.slots.bytes() + s.stamps.bytes()
}
