package store

import (
	"fmt"
	"strings"

	"github.com/cachedserver/cached/eviction"
	"github.com/cachedserver/cached/internal/retention"
)

// scheme is a maxmemory-policy: a policy, and which entries it is told of.
type scheme struct {
	name     string // as the user says it
	kind     string // as package eviction says it; "": none
	volatile bool   // it knows only entries with a TTL
	values   bool   // it knows only cached values; see entry.isValue
	records  bool   // it evicts a record only after the values that it could describe; see cutoff.go
	ticking  bool   // it wants the ticks of the node
	seed     uint64
}

// noEviction is the name of the policy that refuses.
const noEviction = "noeviction"

// newScheme reads a maxmemory-policy name.
func newScheme(name string, seed uint64) (*scheme, error) {
	if name == "" || name == noEviction {
		return &scheme{name: noEviction}, nil
	}
	scope, kind, ok := strings.Cut(retention.Ranking(name), "-")
	if !ok || scope != "allkeys" && scope != "volatile" {
		return nil, fmt.Errorf("unknown eviction policy %q", name)
	}
	p, err := eviction.New(kind, eviction.Options{Seed: seed})
	if err != nil {
		return nil, fmt.Errorf("cannot create eviction policy %q: %w", name, err)
	}
	return &scheme{
		name: name, kind: kind, ticking: p.NeedsTick(), seed: seed,
		volatile: scope == "volatile", values: name == retention.ValuesOnly, records: name == retention.ValuesFirst,
	}, nil
}

// newRuleScheme is newScheme for the policy of a rule.
func newRuleScheme(name string, seed uint64) (*scheme, error) {
	sc, err := newScheme(name, seed)
	if name == retention.Adaptive {
		sc.records = true
	}
	return sc, err
}

func (sc *scheme) equal(o *scheme) bool { return sc.name == o.name && sc.records == o.records }

// pool is the same for all schemes whose coldness can be compared.
func (sc *scheme) pool() string { return retention.Ranking(sc.name) }

// policy returns a new instance, nil for none.
func (sc *scheme) policy(instances int) eviction.Policy {
	if sc.kind == "" {
		return nil
	}
	p, err := eviction.New(sc.kind, eviction.Options{Seed: sc.seed, Instances: instances})
	if err != nil {
		panic(err) // newScheme has made one
	}
	return p
}

// Policy is the name of the policy.
func (ks *Keyspace) Policy() string { return ks.scheme.Load().name }

// setPolicy gives the stripe a policy that knows nothing.
func (s *stripe) setPolicy(sc *scheme) {
	s.scheme, s.change = sc, nil
	s.policy = sc.policy(s.ks.o.Stripes)
	setSparer(s.policy, &sparer{s: s})
	s.counts, _ = s.policy.(eviction.Counter)
	s.cold.Store(coldnessUnknown)
	s.noteTicking()
}

// covers tells whether the scheme's policy is for an entry: any, a cached value, or one with a TTL.
func (sc *scheme) covers(e entry) bool {
	return sc.kind != "" && (e[0]&hasTTL != 0 || !sc.volatile && (!sc.values || e.isValue()))
}

// policyOf is the policy that knows an entry, nil if none does.
func (s *stripe) policyOf(handle uint32, e entry) eviction.Policy {
	if s.isMark(e) || s.victims != nil && s.victims[handle] || s.isParked(handle, e) {
		return nil
	}
	if s.prefixes != nil {
		if h := s.prefixOf(e); h != nil {
			return h.policyFor(e)
		}
	}
	if s.change != nil {
		return s.changing(handle, e)
	}
	if s.scheme.covers(e) {
		return s.policy
	}
	return nil
}

// track tells of a written entry; was is who knew it before.
func (s *stripe) track(handle uint32, hash uint64, was eviction.Policy) {
	s.trackCreated(handle, hash, was, ancient)
}

// trackCreated is track for an entry that may be new. created is its stamp in that case.
func (s *stripe) trackCreated(handle uint32, hash uint64, was eviction.Policy, created stamp) {
	s.forgetVictim(handle)
	e := entry(s.heap.Bytes(handle))
	s.restamp(handle, e, created)

	if s.policy == nil && !s.prefixPolicies {
		return
	}
	is := s.listener(handle, e)
	if is == was {
		if is != nil {
			is.Update(handle, s.facts(is, e, hash))
		}
		return
	}
	if was != nil {
		was.Remove(handle)
	}
	if is != nil {
		is.Add(handle, s.facts(is, e, hash))
		if s.change != nil && is == s.policy {
			s.change.mark(handle, true)
		}
		s.retryVictim(e)
	}
}

// update is track of an entry that keeps its key, and has a TTL or not as before.
func (s *stripe) update(handle uint32, e entry, hash uint64) {
	p := s.policyOf(handle, e)
	switch {
	case s.victims != nil || s.change != nil || s.recording && e.isRecord(): // another policy may get it, or it needs a new stamp
		s.track(handle, hash, p)
	case p != nil:
		p.Update(handle, s.facts(p, e, hash))
	}
}

// facts is what a policy may know of an entry.
func (s *stripe) facts(p eviction.Policy, e entry, hash uint64) eviction.Entry {
	if s.restoring != nil {
		s.advanceClock(s.restoring.timeAt(s.dataset))
	}
	return eviction.Entry{Hash: hash, Size: s.size(e), Expire: e.expireAt(), Tick: s.tick(p), Restored: s.restoring != nil}
}

// touch marks an access.
func (s *stripe) touch(handle uint32, e entry, hash uint64, now int64) {
	if s.hit(handle, e, hash, now) && s.ks.layout.Partitioned() {
		s.sampleAccess(s.ks.frag(hash))
	}
}

// hit is touch without a sample for other replicas. It reports whether the entry has a policy.
func (s *stripe) hit(handle uint32, e entry, hash uint64, now int64) bool {
	e.setClock(now)
	if s.recording && e.isRecord() {
		return s.hitRecord(handle, e, hash, now)
	}

	p := s.policyOf(handle, e)
	if p != nil {
		s.advanceClock(now)
		p.Hit(handle, hash, s.tick(p))
	}
	return p != nil
}

// hitRecord is hit for a record. It dates the use, and returns a parked record to its policy.
func (s *stripe) hitRecord(handle uint32, e entry, hash uint64, now int64) bool {
	if s.victims[handle] {
		return false // its eviction is on its way, and DB.find orders the read after it
	}
	s.advanceClock(now)
	if e.chunked() {
		e[4] |= everRead // also for a read on another replica
	}

	p, parked := s.policyOf(handle, e), s.isParked(handle, e)
	if parked {
		s.track(handle, hash, nil)
	}
	if p == nil {
		return parked
	}

	if st := s.stamps.of(handle); st != 0 {
		s.useRecord(handle, e, st)
	}
	p.Hit(handle, hash, s.tick(p))
	return true
}

// tick dates an access for a policy, so that stripes can compare their victims. The policies that are exact
// over all stripes share one counter. The others need only rough times, and get the stripe's own clock: a
// counter that all processors write would bound the writes of a large machine. Several partitions
// are compared across nodes, which share no counter, so the exact policies get the time in milliseconds there.
func (s *stripe) tick(p eviction.Policy) uint64 {
	switch {
	case s.ks.o.Stripes == 1 && !s.prefixPolicies:
		return 0
	case s.ticking && s.ks.layout.Count() > 1 && p.NeedsTick():
		return s.clock / ticksPerMs * exactTicksPerMs
	case s.ticking && p.NeedsTick():
		return s.ks.ticks.Add(1)
	}
	s.clock++
	return s.clock
}

// advanceClock moves the stripe's clock forward to a time in milliseconds.
func (s *stripe) advanceClock(now int64) { s.now, s.clock = now, max(s.clock, uint64(now)*ticksPerMs) }

// exactTicksPerMs is the resolution of the exact policies, which therefore compare ages of up to 49 days.
const exactTicksPerMs = 64

// ticksPerMs is how many accesses of a stripe its clock tells apart in a millisecond without running ahead.
const ticksPerMs = 1 << 14
