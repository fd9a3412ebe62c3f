package store

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/protocol/pack"
)

// Prefix is the rule for all keys that begin with a name, or for a database if the name comes
// from DatabaseRule. It is part of the Ledger: replicated, and carried by snapshots.
type Prefix struct {
	Name             string
	TTL, Stale, Kept int64  // ms: what a fill has that says nothing; 0: nothing
	Level            string // of consistency, as ReadLevel reads it; "": the client's
	Quota, Percent   int64  // bytes that its keys may take, or percent of maxmemory; 0: any
	Policy           string // by which its keys are evicted; "": the node's

	Age     int64 // what Level says, in the units of command.Age
	Leveled bool  // Level is not ""

	forDatabase bool // Name selects database, and is no prefix
	database    int
}

func (p *Prefix) hasQuota() bool { return p.Quota > 0 || p.Percent > 0 }

func (p *Prefix) matches(key []byte) bool {
	return !p.forDatabase && len(key) >= len(p.Name) && string(key[:len(p.Name)]) == p.Name
}

// derive sets the fields that follow from the others.
func (p *Prefix) derive() {
	if p.Level != "" {
		p.Age, p.Leveled = ReadLevel(p.Level)
	}
	if db, ok := RuleDatabase(p.Name); ok && p.Policy != "" {
		p.database, p.forDatabase = db, true
	}
}

// MaxPrefixes is how many prefixes there may be.
const MaxPrefixes = 64

// PrefixUse has the statistics of a rule. A key counts for at most one prefix, and for the rule of its database if that governs it.
type PrefixUse struct {
	Name                  string
	Keys, Bytes           int64 // as Memory.Dataset counts them
	Hits, Misses, Evicted int64

	Quota   int64  // bytes of it that this node may hold; 0: any
	Policy  string // its own; "": the node's
	Refused int64  // writes that its quota had no room for
}

// PolicyExists tells whether there is a policy of a name.
func PolicyExists(name string) bool {
	_, err := newScheme(name, 0)
	return err == nil && name != ""
}

// Levels of consistency, beside "bounded:" and a number of ms.
const (
	levelNewest  = "linearizable"
	levelLease   = "lease"
	levelLocal   = "local"
	levelBounded = "bounded:"
	levelStale   = "stale" // as older programs called local
)

// longestAge is the largest bound of a level, ms: a day.
const longestAge = 24 * 60 * 60 * 1000

// ReadLevel reads a level of consistency: the age that it allows a read, as command.Age
// has it.
func ReadLevel(level string) (age int64, ok bool) {
	switch level {
	case levelNewest:
		return 0, true
	case levelLease:
		return -1, true
	case levelLocal, levelStale:
		return -2, true
	}
	text, bounded := strings.CutPrefix(level, levelBounded)
	age, err := strconv.ParseInt(text, 10, 64)
	return age, bounded && err == nil && age > 0 && age <= longestAge
}

// Prefixes are those of the Ledger, by name.
func (l *Ledger) Prefixes() []Prefix {
	if p := l.prefixes.Load(); p != nil {
		return *p
	}
	return nil
}

// PrefixOf is the longest prefix of a key; nil: it has none.
func (l *Ledger) PrefixOf(key []byte) (longest *Prefix) {
	all := l.Prefixes()
	for i := range all {
		if all[i].matches(key) && (longest == nil || len(all[i].Name) > len(longest.Name)) {
			longest = &all[i]
		}
	}
	return longest
}

// setPrefix adds or replaces one. false: there are too many.
func (l *Ledger) setPrefix(p Prefix) bool {
	p.derive()
	all := slices.Clone(l.Prefixes())
	i, there := slices.BinarySearchFunc(all, p.Name, func(p Prefix, name string) int { return strings.Compare(p.Name, name) })
	switch {
	case there:
		all[i] = p
	case len(all) >= MaxPrefixes:
		return false
	default:
		all = slices.Insert(all, i, p)
	}
	l.prefixes.Store(&all)
	return true
}

// SetPrefix adds or replaces a prefix in all that the view sees, whose stripes are
// locked. Keys that are there are counted: that takes a while. false: there are too many.
func (db *DB) SetPrefix(p Prefix) (ok bool) {
	db.v.wrote = true
	ok = true
	db.EachLedger(func(l *Ledger) { ok = ok && l.setPrefix(p) })
	if ok {
		db.v.adoptRule(p.Name)
	}
	return ok
}

// DropPrefix forgets a prefix; false: there is none of that name.
func (db *DB) DropPrefix(name string) (there bool) {
	db.v.wrote = true
	db.EachLedger(func(l *Ledger) {
		kept := slices.DeleteFunc(slices.Clone(l.Prefixes()), func(p Prefix) bool { return p.Name == name })
		there = there || len(kept) < len(l.Prefixes())
		l.prefixes.Store(&kept)
	})
	if there {
		db.v.adoptRule(name)
	}
	return there
}

func (v *view) adoptRule(name string) {
	v.eachStripe(func(s *stripe) { s.adoptRules(s.reassigns(name)) })
	v.ks.regroup()
}

// adoptPrefixes has all stripes count for the prefixes of their Ledgers.
func (ks *Keyspace) adoptPrefixes() {
	adoptPrefixes(ks.stripes)
	ks.regroup()
}

func adoptPrefixes(stripes []stripe) {
	for i := range stripes {
		s := &stripes[i]
		s.mu.Lock()
		s.adoptPrefixes()
		s.mu.Unlock()
	}
}

// PrefixUses is what all prefixes come to, by name.
func (ks *Keyspace) PrefixUses() []PrefixUse {
	sums := map[string]*PrefixUse{}
	for i := range ks.stripes {
		s := &ks.stripes[i]
		s.mu.Lock()
		for j := range s.prefixes {
			h := &s.prefixes[j]
			sum := sums[h.Name]
			if sum == nil {
				sum = &PrefixUse{Name: h.Name}
				sums[h.Name] = sum
			}
			sum.add(h, ks)
		}
		s.mu.Unlock()
	}
	all := make([]PrefixUse, 0, len(sums))
	// order: sorted below.
	for _, u := range sums {
		all = append(all, *u)
	}
	slices.SortFunc(all, func(a, b PrefixUse) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// add adds what a stripe has.
func (u *PrefixUse) add(h *stripePrefix, ks *Keyspace) {
	u.Keys += h.Keys
	u.Bytes += h.Bytes
	u.Hits += h.Hits
	u.Misses += h.Misses
	u.Evicted += h.Evicted
	if g := h.group; g != nil {
		u.Refused = g.refused.Load()
		u.Quota = ks.localQuota(g)
		if !h.follow {
			u.Policy = h.scheme.name
		}
	}
}

// prefixVersion is that of a Ledger with such prefixes.
func prefixVersion(all []Prefix) byte {
	switch {
	case slices.ContainsFunc(all, func(p Prefix) bool { return p.forDatabase && p.hasQuota() }):
		return ledgerVersion
	case slices.ContainsFunc(all, func(p Prefix) bool { return p.forDatabase }):
		return ledgerDatabases
	case slices.ContainsFunc(all, func(p Prefix) bool { return p.Governed() }):
		return ledgerPolicies
	}
	return ledgerFirst
}

// appendPrefixes appends them: count, then each as name, level, and three times; since
// version 2 quota, percent and policy as well.
func appendPrefixes(b []byte, all []Prefix, version byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(all)))
	for _, p := range all {
		for _, text := range []string{p.Name, p.Level} {
			b = pack.AppendBytes(b, text)
		}
		for _, n := range []int64{p.TTL, p.Stale, p.Kept} {
			b = binary.AppendUvarint(b, uint64(n))
		}
		if version >= 2 {
			b = binary.AppendUvarint(b, uint64(p.Quota))
			b = binary.AppendUvarint(b, uint64(p.Percent))
			b = pack.AppendBytes(b, p.Policy)
		}
	}
	return b
}

// readPrefixes reads what appendPrefixes wrote; r is bad after it if that is damaged.
func readPrefixes(r *pack.Reader, version byte) (all []Prefix) {
	n := r.Uvarint()
	if n > MaxPrefixes {
		r.Fail()
		return nil
	}
	for range n {
		p := Prefix{Name: r.Text(), Level: r.Text()}
		p.TTL, p.Stale, p.Kept = int64(r.Uvarint()), int64(r.Uvarint()), int64(r.Uvarint())
		if version >= 2 {
			p.Quota, p.Percent, p.Policy = int64(r.Uvarint()), int64(r.Uvarint()), r.Text()
		}
		if p.Quota < 0 || p.Percent < 0 || p.Percent > 100 || p.Policy != "" && !PolicyExists(p.Policy) {
			r.Fail()
		}
		all = append(all, p)
	}
	return all
}
