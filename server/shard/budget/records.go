package budget

import (
	"math"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/store"
)

// A tag set or counter may be evicted only when no partition has a value that it could describe; see cutoff.go in
// package store. Each leader therefore reports the oldest values of its partitions, and the cutoffs that it knows.

// Records describes the values and records of one partition.
type Records struct {
	Partition int
	AsOf      int64 // ms, by the clock that dates keys; 0: unknown
	Uses      []store.RecordUse
}

func (r Records) equal(o Records) bool {
	return r.Partition == o.Partition && slices.Equal(r.Uses, o.Uses)
}

// mergeRecords takes the records of each partition from its leader. An earlier report stays true up to its time.
func (pl *Planner) mergeRecords() {
	for _, n := range pl.nodes {
		for _, r := range n.records {
			if p := &pl.parts[r.Partition]; p.leader == n {
				p.records = r
			}
		}
	}
}

// HasRecords reports whether any partition has a record or a cutoff.
func (pl *Planner) HasRecords() bool {
	return slices.ContainsFunc(pl.parts, func(p partition) bool {
		return slices.ContainsFunc(p.records.Uses, func(u store.RecordUse) bool { return u.Records > 0 || u.Enforced > 0 })
	})
}

// Survey returns the state of all records for store.Keyspace.PlanCutoffs. now is by the clock that dates keys.
func (pl *Planner) Survey(now int64) *store.RecordSurvey {
	x := &store.RecordSurvey{Now: now}

	starved := false
	for i := range pl.limits {
		l := &pl.limits[i]
		if l.owner == pl.self || l.prefix != "" || pl.shortfall(l)+l.reserve > 0 {
			scope := pl.scopeOf(l)
			x.Scopes, starved = append(x.Scopes, scope), starved || scope.Starved
		}
	}

	for kind := range x.Horizon {
		x.Horizon[kind] = math.MaxInt64
	}
	for id := range pl.local.Topology.All() {
		p, kind := &pl.parts[id], pl.local.Topology.Layout().KindOf(id)
		x.All = store.AddRecordUses(x.All, p.records.Uses)

		// During an upgrade, a leader may report no records. Waiting for it is safe until writes would fail.
		if !starved || p.leader == nil || p.leader.records != nil {
			x.Horizon[kind] = min(x.Horizon[kind], store.Horizon(p.records.AsOf, now))
		}
	}
	return x
}

// scopeOf adds up the partitions under a limit.
func (pl *Planner) scopeOf(l *limit) (scope store.RecordScope) {
	var parked, others bool
	for id, p := range pl.parts {
		if !l.covers[id] {
			continue
		}

		scope.Uses = store.AddRecordUses(scope.Uses, p.records.Uses)
		for _, u := range p.groups {
			if l.counts(u) && u.Evictable > 0 {
				parked, others = parked || u.Coldness == store.OnlyParked, others || u.Coldness != store.OnlyParked
			}
		}
	}

	scope.Restrict(l.prefix)
	scope.Short = pl.needsRoom(l)
	scope.Starved = scope.Short && parked && !others
	return scope
}

// needsRoom reports whether keys should be evicted for a limit now.
func (pl *Planner) needsRoom(l *limit) bool {
	return pl.shortfall(l) > l.withheld() && l.total.Evictable > 0 && (l.owner == nil || !pl.pausedBy(l.owner))
}

// SweepFor returns the eviction with which the leader of a partition sweeps its due keys, or false if no limit needs
// room. That limit need not cover the partition, because the records under it may wait for values anywhere.
func (pl *Planner) SweepFor(p int) (x Eviction, needed bool) {
	for i := range pl.limits {
		l := &pl.limits[i]
		if !pl.needsRoom(l) {
			continue
		}

		if l.covers[p] {
			return Eviction{p, l.prefix, max(l.step(), min((pl.shortfall(l)-l.withheld())/l.leaders, MaxSteps*l.step()))}, true
		}
		x, needed = Eviction{p, "", l.step()}, true
	}
	return x, needed
}

func appendRecords(b []byte, list []Records) []byte {
	b = pack.AppendUvarints(b, uint64(len(list)))
	for _, r := range list {
		b = pack.AppendUvarints(b, uint64(r.Partition), uint64(r.AsOf), uint64(len(r.Uses)))
		for _, u := range r.Uses {
			b = pack.AppendUvarints(b, uint64(u.DB))
			b = appendVarints(b, u.Values, u.Records, u.Parked, u.Growing, u.OldestValue, u.OldestRecord, u.Wanted, u.Enforced)
		}
	}
	return b
}

// readRecords decodes the result of appendRecords. partition checks the number of a partition.
func readRecords(d *pack.Reader, partition func(uint64) int) (list []Records) {
	for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
		r := Records{Partition: partition(d.Uvarint()), AsOf: int64(d.Uvarint())}
		for m := d.Uvarint(); m > 0 && !d.Bad; m-- {
			r.Uses = append(r.Uses, store.RecordUse{
				DB: int(uint32(d.Uvarint())), Values: d.Varint(), Records: d.Varint(), Parked: d.Varint(), Growing: d.Varint(),
				OldestValue: d.Varint(), OldestRecord: d.Varint(), Wanted: d.Varint(), Enforced: d.Varint(),
			})
		}
		list = append(list, r)
	}
	return list
}
