package replica

import (
	"slices"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/wire"
)

// mayApplyEarly reports whether a plain entry is small and changes only the keys that it names.
// It must be called with mu held.
func (pr *proposal) mayApplyEarly(table *command.Table) bool {
	if !pr.plain || pr.abandoned != nil || len(pr.entry) > 2*wire.MaxEntry {
		return false
	}
	if pr.early == nil {
		pr.early = new(KeySet)
		if e, keys := wire.MustReadEntry(pr.entry), pr.early; e.Kind == wire.KindBatches {
			eachWrite(table, &e, func(cmd *command.Command, args [][]byte) {
				keys.Add(cmd, args)
				keys.all = keys.all || cmd.Is(command.Marks)
			})
		} else {
			keys.AddEntry(table, &e)
		}
	}
	return !pr.early.all
}

// applyEarly adds the plain entries in flight to a speculation, because a run must see the writes that precede it.
// They are deterministic, so followers get the same result at commit. It must be called with applyMu held.
func (r *Replica) applyEarly(s *speculation) {
	for pr, replies := r.claimPlain(s); pr != nil; pr, replies = r.claimPlain(s) {
		e := wire.MustReadEntry(pr.entry)
		r.Clock.latestRunTime.Store(max(r.Clock.latestRunTime.Load(), e.Now))
		s.changes.Apply(&e, replies)
		r.mu.Lock()
		if slices.Contains(r.queue.inflight, pr) { // otherwise it has failed, and its requests may have been reused
			for i, b := range pr.requests {
				b.Answer, replies[i].Answer = replies[i].Answer, b.Answer
			}
		}
		r.mu.Unlock()
		for _, unused := range replies {
			bufpool.Release(unused.Answer)
		}
		s.hide(*pr.early)
		r.addEntry(pr, false)
	}
}

// claimPlain assigns the oldest entry that the keyspace lacks to s and returns it, or nil if there is none.
func (r *Replica) claimPlain(s *speculation) (_ *proposal, replies []fsm.Reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, pr := range r.queue.inflight {
		if pr.early == nil || pr.speculation != nil || pr.applying {
			continue
		}
		pr.speculation, s.failed = s, s.failed || !pr.plain
		r.speculated.Store(s) // so that a loss of leadership fails it
		s.countEvictions(pr.requests)
		for _, b := range pr.requests {
			replies = append(replies, fsm.Reply{Client: b.Client})
		}
		return pr, replies
	}
	return nil, nil
}
