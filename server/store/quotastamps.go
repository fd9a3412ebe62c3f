package store

import (
	"slices"

	"github.com/cespare/xxhash/v2"
)

// A prefix with a quota is a cache of its own: its records describe only its values, so a full quota evicts nothing
// outside it. For cutoff.go, the quota is one more database. Its keys count in both, because a record outside the quota
// may still describe them.

const (
	// firstQuota is the first number of a quota, which is above that of any database.
	firstQuota = 1 << 16

	// quotaNumbers is how many numbers quotas have. Two quotas with the same number share their cutoffs.
	quotaNumbers = 1 << 10
)

// quotaNumber returns the RecordUse.DB of a prefix rule. It depends only on the name, so all nodes agree on it.
func quotaNumber(name string) int { return firstQuota + int(xxhash.Sum64String(name)%quotaNumbers) }

// Restrict keeps the uses that count for the quota of a rule, or for maxmemory if rule is "".
func (scope *RecordScope) Restrict(rule string) {
	only, isDatabase := RuleDatabase(rule)
	if !isDatabase {
		only = quotaNumber(rule)
	}

	scope.Uses = slices.DeleteFunc(scope.Uses, func(u RecordUse) bool {
		return rule == "" && u.DB >= firstQuota || rule != "" && u.DB != only
	})
}

// cutoffOf returns the state of a database or quota, or nil for a number that this node does not have.
func (ks *Keyspace) cutoffOf(number int) *cutoff {
	switch c := &ks.cutoffs; {
	case number >= 0 && number < len(c.databases):
		return &c.databases[number]
	case number < firstQuota || number >= firstQuota+quotaNumbers:
		return nil
	default:
		cell := &c.quotas[number-firstQuota]
		if cell.Load() == nil {
			cell.CompareAndSwap(nil, new(cutoff))
		}
		return cell.Load()
	}
}

// quotaIndex returns the index that summarizes the stamps of an entry's quota, or nil. That index holds no keys.
func (s *stripe) quotaIndex(e entry) *index {
	if len(s.quotas) == 0 {
		return nil
	}
	if h := s.prefixOf(e); h != nil {
		return h.stamps
	}
	return nil
}

// stampIndexes returns the indexes in which the stamp of an entry counts: that of its database, and that of its quota
// if it has one. It uses buffer for the result.
func (s *stripe) stampIndexes(buffer *[2]*index, e entry) []*index {
	buffer[0] = s.ids[e.index()]
	if buffer[1] = s.quotaIndex(e); buffer[1] == nil {
		return buffer[:1]
	}
	return buffer[:]
}

// countQuotaStamps builds the indexes of the quotas, after the rules have changed or the stripe was emptied.
func (s *stripe) countQuotaStamps() {
	s.quotas = nil
	for i := range s.prefixes {
		h := &s.prefixes[i]
		if h.stamps = nil; h.hasPrefixQuota && h.group != nil && h.scheme.records {
			number := quotaNumber(h.Name)
			h.stamps = &index{db: number, home: number}
			s.quotas = append(s.quotas, h.stamps)
		}
	}
	if len(s.quotas) == 0 {
		return
	}

	s.eachEntry(func(handle uint32) {
		e, st := entry(s.heap.Bytes(handle)), s.stamps.of(handle)
		if st == 0 {
			return
		}
		if quota := s.quotaIndex(e); quota != nil {
			quota.stampedBytes[st.class()] += s.charge(e)
			s.noteStamp(quota, st)
		}
	})
}
