package replicas

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
)

// This file does the part of a partition's leader in the restart of other cache partitions. See cluster/CACHE.md.

// dependentMachine is a Machine whose cache partitions depend on each other.
type dependentMachine interface {
	// RecordDatabases returns the databases that have had a tag set or counter in partition p.
	RecordDatabases(p int) []int
	// CleanUp continues s.Cache.Cleanup in partition p without waiting, and reports whether it is done. If lost is
	// true, the partition cannot do it and must be reset too.
	CleanUp(p int, s *meta.State) (done, lost bool)
	// Abandon returns nil unless partition p can stop waiting for an unreachable partition. The result does that, and
	// needs metadata that is at least as new as the call of Abandon.
	Abandon(p int, s *meta.State) func(*meta.State)
}

// tendCache is called every heartbeat.
func (h *Host) tendCache() {
	s := h.metadata.Meta()
	machine, dependent := h.options.Machine.(dependentMachine)

	h.each(func(r *replica) {
		if !r.cache || !r.group.Readable() {
			return
		}

		var databases []int
		if dependent {
			databases = machine.RecordDatabases(r.p)
		}
		h.AnnounceRecords(r.p, databases, func() {})

		if dependent && s.Feature >= meta.FeatureRelease13 {
			r.withCurrentMetadata(machine.Abandon(r.p, s))
		}

		if !slices.Contains(s.Cache.Cleanup.Waiting, r.p) {
			return
		}
		term, done, lost := r.group.Leads(), true, false
		if dependent {
			done, lost = machine.CleanUp(r.p, s)
		}

		// A command that fails is proposed again with the next heartbeat.
		switch {
		case lost:
			h.metadata.ProposeMeta(meta.Command{Kind: meta.Reset, Cache: true, Partition: r.p, Epoch: r.epoch, At: h.options.Clock.Millis()}, func(error) {})
		case done:
			r.finishCleanup(term, s.CacheResets)
		}
	})
}

// withCurrentMetadata calls f, unless it is nil, once this node has applied a new command that changes nothing.
func (r *replica) withCurrentMetadata(f func(*meta.State)) {
	if f == nil {
		return
	}

	metadata := r.host.metadata
	metadata.ProposeMeta(meta.Command{Kind: meta.NoteRecords, Partition: r.p, Epoch: r.epoch}, func(err error) {
		if err == nil {
			f(metadata.Meta())
		}
	})
}

// finishCleanup reports the cleanup of a term, once a barrier has shown that no later leader can have prepared a transaction.
func (r *replica) finishCleanup(term uint64, resets int) {
	r.group.Barrier(func(err error) {
		if err == nil && r.group.Leads() == term {
			r.host.metadata.ProposeMeta(meta.Command{Kind: meta.FinishCleanup, Partition: r.p, Attempt: uint64(resets)}, func(error) {})
		}
	})
}

// AnnounceRecords reports whether the metadata knows that cache partition p has records in the given databases. If
// not, it proposes that unless a proposal is in flight, and calls committed if its own proposal succeeds.
func (h *Host) AnnounceRecords(p int, databases []int, committed func()) (known bool) {
	s, r := h.metadata.Meta(), h.replicaOf(p)
	if r == nil || s.Partition(p).Epoch != r.epoch {
		return false
	}
	if s.KnowsRecords(p, databases) {
		return true
	}

	if !r.announcing.Swap(true) {
		h.metadata.ProposeMeta(meta.Command{Kind: meta.NoteRecords, Partition: p, Epoch: r.epoch, Databases: databases}, func(err error) {
			r.announcing.Store(false)
			if err == nil {
				committed()
			}
		})
	}
	return false
}
