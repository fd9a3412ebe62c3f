package replica

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A cache partition can restart empty alone, although other partitions depend on it: their values on its tag sets and
// counters, and their prepared transactions on its decisions. This file has both sides. See cluster/CACHE.md.

// dependents is the state of a leader.
type dependents struct {
	announced atomic.Pointer[[]int] // the last result of Keyspace.RecordDatabases that the metadata covers

	mu   sync.Mutex    // guards the fields below
	seen *[]int        // the last result that holdForAnnouncement has seen
	held []heldReplies // oldest first

	// Only CleanUp uses these fields.
	resets  int         // identifies the cleanup that the other fields belong to
	term    uint64      // likewise
	earlier *preparedTx // was prepared when the cleanup began
	cutoff  int64       // ms; 0 until earlier has finished
}

// heldReplies are applied requests that may have created the first record of a database.
type heldReplies struct {
	requests []*Request
	deadline int64 // ms, by clock.Steady
}

// holdForAnnouncement keeps the replies of an applied proposal, and returns true, if it may have created a record that
// the metadata does not know. The survivors could otherwise keep the values that a lost record has invalidated.
func (r *Replica) holdForAnnouncement(pr *proposal) bool {
	d, list := &r.dependents, r.host.Keyspace.RecordDatabases(r.p)
	if list == nil || list == d.announced.Load() || pr.void != nil || r.isAnnounced(list) {
		return false
	}

	// Other databases continue, because the metadata group may be unable to commit.
	known := d.announced.Load()
	affected := slices.ContainsFunc(pr.requests, func(b *Request) bool {
		return b.turn != nil || slices.Contains(*list, b.DB) && (known == nil || !slices.Contains(*known, b.DB))
	})

	d.mu.Lock()
	if affected = affected || d.seen != list; affected {
		d.held = append(d.held, heldReplies{pr.requests, r.host.Deadline()})
	}
	d.seen = list
	d.mu.Unlock()

	// The announcement may have committed before the replies were held.
	if affected {
		r.host.Go(r.releaseAnnounced)
	}
	return affected
}

// isAnnounced starts to announce a list of databases, unless the metadata covers it.
func (r *Replica) isAnnounced(list *[]int) bool {
	announce := r.shared.AnnounceRecords
	inCache := r.host.Layout().KindOf(r.p) == layout.Cache

	if announce != nil && inCache && !announce(r.p, *list, func() { r.host.Go(r.releaseAnnounced) }) {
		return false
	}
	r.dependents.announced.Store(list)
	return true
}

// releaseAnnounced completes the held requests that need not or cannot wait any longer.
func (r *Replica) releaseAnnounced() {
	d := &r.dependents
	d.mu.Lock()
	n := len(d.held)

	// The list is read after the requests were applied, so it covers their records.
	var err error
	if n > 0 {
		list := r.host.Keyspace.RecordDatabases(r.p)
		if list == nil || !r.isAnnounced(list) {
			err = cluster.ErrUnknown
		}
	}
	for err != nil && r.Leads() && n > 0 && d.held[n-1].deadline > clock.Steady() {
		n--
	}

	ended := d.held[:n]
	d.held = d.held[n:]
	d.mu.Unlock()

	complete := func(err error) {
		for _, x := range ended {
			completeAll(x.requests, err)
		}
	}
	if err != nil || len(ended) == 0 {
		complete(err)
		return
	}

	// The barrier shows that the announcement has preceded any later leader's term, which Abandon relies on.
	r.host.Cluster.Barrier(r.p, func(err error) {
		if err != nil {
			err = cluster.ErrUnknown
		}
		r.host.Go(func() { complete(err) })
	})
}

// Abandon returns nil unless a prepared transaction waits for an unreachable cache partition, and changes no records.
// The result evicts the transaction's keys, which is right for either outcome, and so unlocks this partition. It must
// be given metadata that includes everything committed before Abandon was called.
func (r *Replica) Abandon(s *meta.State) func(*meta.State) {
	x := r.prepared.Load()
	if x == nil || x.outcome.Load() != nil || !r.shared.homes.Down(x.id) || r.mayChangeRecords(x, s.Partition(r.p)) {
		return nil
	}

	term := r.Term()
	return func(s *meta.State) {
		// This leader may hold the reply of the prepare for an announcement.
		local := r.host.Keyspace.RecordDatabases(r.p)
		if r.Term() == term && (local == nil || s.KnowsRecords(r.p, *local)) && !r.mayChangeRecords(x, s.Partition(r.p)) {
			r.host.Go(func() { r.logOutcome(x, wire.OutcomeLost) })
		}
	}
}

// CleanUp removes whatever depends on the closed cache partitions of s, without waiting. It reports whether that is
// done. If lost is true, this partition must restart empty too. Calls must not overlap.
func (r *Replica) CleanUp(s *meta.State) (done, lost bool) {
	if !r.Leads() {
		return false, false
	}

	if x := r.prepared.Load(); x != nil && s.Partition(x.id.Home).Closed() {
		switch {
		case x.outcome.Load() != nil: // the home has reported it before it was lost
			r.proposeFinish(x, *x.outcome.Load())
		case r.mayChangeRecords(x, s.Partition(r.p)):
			return false, true
		default:
			r.logOutcome(x, wire.OutcomeLost)
		}
		return false, false
	}

	d, keys, databases, now := &r.dependents, r.host.Keyspace, s.Cache.Cleanup.Databases, r.host.Clock.Millis()
	if d.resets != s.CacheResets || d.term != r.Term() {
		d.resets, d.term, d.earlier, d.cutoff = s.CacheResets, r.Term(), r.prepared.Load(), 0
	}

	// A transaction with an open home may still add a value, although its record was in a closed partition.
	if d.earlier != nil && d.earlier == r.prepared.Load() {
		return false, false
	}
	if d.cutoff == 0 {
		d.earlier, d.cutoff = nil, keys.CutOffValues(databases, now)
		r.admission.account.NoteSize()
	}
	return !keys.HasValuesBefore(r.p, databases, d.cutoff, now), false
}

// mayChangeRecords reports whether evicting the keys of a transaction is not enough, because they are unknown or may
// be records. A reset then removes the values that those describe.
func (r *Replica) mayChangeRecords(x *preparedTx, part *meta.Partition) (may bool) {
	e := wire.MustReadEntry(x.raw)
	fsm.EachPreparedKey(r.host.Table, &e, func(db int, _ []byte) { may = may || slices.Contains(part.RecordDatabases, db) })

	return may || x.keys.all || !part.RecordsKnown
}
