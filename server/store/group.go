package store

import (
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/retention"
)

// Eviction by prefix. The keys of a prefix that has a quota or a policy of its own are
// known to a policy of their own in each stripe (prefixPolicy), and not to the node's.
// What these have in common on this node is the prefix's group:
//
//	over its quota        its coldest entries go, whatever stripe they are in, and no others
//	the node is too full  pools share the loss by what they hold. A pool is all entries whose
//	                      policies rank keys alike, and it loses its coldest entry, whatever
//	                      the prefix. A prefix under noeviction is in none
//
// A standalone node compares a group's bytes with its quota. In a cluster the leaders add up
// the bytes of all partitions (usage.go).
type prefixGroup struct {
	name     string
	database int // that its rule selects, or noDatabase
	users    int // stripes that count for it; guarded by groups.mu
	rule     atomic.Pointer[rule]
	bytes    atomic.Int64 // of all stripes
	refused  atomic.Int64 // writes that found no room
	parts    []part       // by stripe
	pool     pool         // the group alone

	lowestExcess atomic.Pointer[lowestExcess] // nil until a script has written
}

// part is a stripe's part in a group.
type part struct {
	cold      atomic.Uint64 // as stripe.cold
	bytes     atomic.Int64
	protected atomic.Int64 // as stripe.protected
	// elsewhere is added to the bytes of a partition when Fit compares them with the quota.
	// SetPrefixRoom sets it in the first stripe of the partition.
	elsewhere atomic.Int64
}

// rule is what was said of a prefix, as far as its group needs to know.
type rule struct {
	quota, percent int64
	scheme         *scheme // nil: as the node's
}

// pool is entries whose coldness can be compared: nil stands for those of the node's
// policy.
type pool []*prefixGroup

// bytes returns the size of a pool that does not include the node's policy.
func (p pool) bytes() (n int64) {
	for _, g := range p {
		n += g.bytes.Load()
	}
	return n
}

// nodePool is the pool where there are no groups.
var nodePool = pool{nil}

// groups are those of a node.
type groups struct {
	mu     sync.Mutex
	byName map[string]*prefixGroup // guarded by mu
	now    atomic.Pointer[grouping]
}

// grouping is an unchanging view of the groups.
type grouping struct {
	all     []*prefixGroup // by name
	pools   []pool         // the node's first
	pinned  []*prefixGroup // in no pool
	bounded bool           // one has a quota
}

// find returns the group of a prefix, nil if it has none.
func (gs *grouping) find(name string) *prefixGroup {
	if gs == nil {
		return nil
	}
	i, there := slices.BinarySearchFunc(gs.all, name, func(g *prefixGroup, name string) int { return strings.Compare(g.name, name) })
	if !there {
		return nil
	}
	return gs.all[i]
}

// Governed tells whether a prefix has a group.
func (p *Prefix) Governed() bool { return p.hasQuota() || p.Policy != "" }

// governs reports whether a rule has a group in partitions of a kind. No prefix can protect a key in the cache.
func (p *Prefix) governs(k layout.Kind) bool {
	return p.Governed() && (k == layout.Durable || p.forDatabase || retention.Scope(p.Policy) == "allkeys")
}

// AgeOf is how old what a read of a key sees may be, by what is said of its prefix, as
// command.Age; false: nothing is.
func (ks *Keyspace) AgeOf(db int, key []byte) (age int64, ok bool) {
	p := ks.stripeIn(db, key).ledger.Load().PrefixOf(key)
	if p == nil || !p.Leveled {
		return 0, false
	}
	return p.Age, true
}

// Leveled tells whether AgeOf may know of any key.
func (ks *Keyspace) Leveled() bool { return ks.leveled.Load() > 0 }

// join makes a stripe one that counts for the group of a prefix.
func (ks *Keyspace) join(p *Prefix) *prefixGroup {
	r := &rule{quota: p.Quota, percent: p.Percent}
	if p.Policy != "" {
		r.scheme, _ = newRuleScheme(p.Policy, ks.o.Seed) // setPrefix has seen that there is one
	}
	ks.groups.mu.Lock()
	defer ks.groups.mu.Unlock()
	g := ks.groups.byName[p.Name]
	if g == nil {
		g = &prefixGroup{name: p.Name, database: noDatabase, parts: make([]part, len(ks.stripes))}
		if p.forDatabase {
			g.database = p.database
		}
		g.pool = pool{g}
		if ks.groups.byName == nil {
			ks.groups.byName = map[string]*prefixGroup{}
		}
		ks.groups.byName[p.Name] = g
	}
	g.users++
	g.rule.Store(r)
	return g
}

// leave is the opposite of join.
func (ks *Keyspace) leave(g *prefixGroup) {
	ks.groups.mu.Lock()
	defer ks.groups.mu.Unlock()
	if g.users--; g.users == 0 {
		delete(ks.groups.byName, g.name)
	}
}

// regroup makes the view of the groups anew, after one or the node's policy has changed.
func (ks *Keyspace) regroup() {
	ks.groups.mu.Lock()
	defer ks.groups.mu.Unlock()
	if len(ks.groups.byName) == 0 {
		ks.groups.now.Store(nil)
		return
	}
	gs := &grouping{pools: []pool{{nil}}}
	// order: sorted below.
	for _, g := range ks.groups.byName {
		gs.all = append(gs.all, g)
	}
	slices.SortFunc(gs.all, func(a, b *prefixGroup) int { return strings.Compare(a.name, b.name) })

	byPolicy := map[string]int{ks.scheme.Load().pool(): 0} // the index in pools
	for _, g := range gs.all {
		r := g.rule.Load()
		gs.bounded = gs.bounded || r.quota > 0 || r.percent > 0

		sc := ks.schemeOf(g)
		switch i, exists := byPolicy[sc.pool()]; {
		case sc.kind == "":
			gs.pinned = append(gs.pinned, g)
		case exists:
			gs.pools[i] = append(gs.pools[i], g)
		default:
			byPolicy[sc.pool()] = len(gs.pools)
			gs.pools = append(gs.pools, pool{g})
		}
	}
	ks.groups.now.Store(gs)
}

// schemeOf is the policy of a group; the node's for nil.
func (ks *Keyspace) schemeOf(g *prefixGroup) *scheme {
	if g != nil {
		if sc := g.rule.Load().scheme; sc != nil {
			return sc
		}
	}
	return ks.scheme.Load()
}

// Evicts tells whether there is a policy that may let something go.
func (ks *Keyspace) Evicts() bool {
	gs := ks.groups.now.Load()
	return ks.scheme.Load().kind != "" || gs != nil && len(gs.pools) > 1
}

// draw chooses a pool, each as often as it has bytes: n counts the draws, which are
// spread evenly (multiples of the golden ratio).
func (gs *grouping) draw(dataset int64, n uint64) int {
	var other int64 // of all but the node's pool
	for _, p := range gs.pools[1:] {
		other += p.bytes()
	}
	node := dataset - other
	for _, g := range gs.pinned {
		node -= g.bytes.Load()
	}
	node = max(node, 0)
	hi, _ := bits.Mul64(n*0x9E3779B97F4A7C15, uint64(max(node+other, 0)))
	at := int64(hi) - node
	for i := 1; i < len(gs.pools); i++ {
		if at < 0 {
			return i - 1
		}
		at -= gs.pools[i].bytes()
	}
	return len(gs.pools) - 1
}

// coldOf is how cold a group's victim in a stripe seems; of the node's policy for nil.
func (ks *Keyspace) coldOf(g *prefixGroup, stripe int) *atomic.Uint64 {
	if g == nil {
		return &ks.stripes[stripe].cold
	}
	return &g.parts[stripe].cold
}

// victimOf is the stripe's victim for a group; of the node's policy for nil.
func (s *stripe) victimOf(g *prefixGroup) (handle uint32, cold uint64) {
	if g == nil {
		return s.victim()
	}
	if h := s.prefixes.ofGroup(g); h != nil && h.policy != nil {
		handle, cold = s.rank(h.policy)
	}
	g.parts[s.number].cold.Store(cold)
	return handle, cold
}

// retryVictim has the policy of a written entry be asked again, if it had no victim.
func (s *stripe) retryVictim(e entry) {
	cold := &s.cold
	if s.prefixPolicies {
		if h := s.prefixOf(e); h != nil {
			cold = &h.group.parts[s.number].cold
		}
	}
	if cold.Load() == 0 {
		cold.Store(coldnessUnknown)
	}
}
