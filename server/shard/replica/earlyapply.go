package replica

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// earlyEntry is the state of a plain entry that may be applied early.
type earlyEntry struct {
	keys    KeySet
	batches []earlyBatch
}

// mayApplyEarly reports whether a plain entry is small and changes only the keys that it names. The marks of
// mirrored keys need the entry's index, which is not known yet. It must be called with mu held.
func (r *Replica) mayApplyEarly(pr *proposal) bool {
	if !pr.plain || pr.abandoned != nil || len(pr.entry) > 2*wire.MaxEntry || r.Marks.Active() {
		return false
	}
	if pr.early == nil {
		pr.early = new(earlyEntry)
		if e, keys := wire.MustReadEntry(pr.entry), &pr.early.keys; e.Kind == wire.KindBatches {
			eachWrite(r.host.Table, &e, func(cmd *command.Command, args [][]byte) {
				keys.Add(cmd, args)
				keys.all = keys.all || cmd.Is(command.Marks)
			})
		} else {
			keys.AddEntry(r.host.Table, &e)
		}
	}
	return !pr.early.keys.all
}

// applyEarly adds the plain entries in flight to a speculation, because a run must see the writes that precede it.
// They are deterministic, so followers get the same result at commit. It must be called with applyMu held.
func (r *Replica) applyEarly(s *speculation) {
	for pr := r.claimPlain(s); pr != nil; pr = r.claimPlain(s) {
		e := wire.MustReadEntry(pr.entry)
		r.Clock.latestRunTime.Store(max(r.Clock.latestRunTime.Load(), e.Now))
		if e.Kind == wire.KindBatches {
			r.applyBatchesEarly(pr, &e)
		} else {
			r.exec.replayRun(pr)
		}
		s.hide(pr.early.keys)
		r.addEntry(pr, false)
	}
}

// claimPlain assigns the oldest entry that the keyspace lacks to s and returns it, or nil if there is none.
func (r *Replica) claimPlain(s *speculation) *proposal {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, pr := range r.inflight {
		if pr.early == nil || pr.speculation != nil || pr.applying {
			continue
		}
		pr.speculation, s.failed = s, s.failed || !pr.plain
		r.speculated.Store(s) // so that a loss of leadership fails it
		s.retain(pr.entry)
		s.countEvictions(pr.requests)
		for _, b := range pr.requests {
			pr.early.batches = append(pr.early.batches, earlyBatch{BatchID: b.ID(), client: b.Client})
		}
		return pr
	}
	return nil
}

func (r *Replica) applyBatchesEarly(pr *proposal, e *wire.Entry) {
	s, answers := pr.speculation, make([][]byte, len(pr.early.batches))
	r.exec.eachBatch(e, func(i int, b *Request) {
		x := &pr.early.batches[i]
		if b.Client, x.ran = x.client, !r.exec.answerKnown(s, b); x.ran {
			b.Answer = r.exec.runBatch(e, b, nil)
			x.answer = bytes.Clone(cacheable(x.Seq, e, b.Answer))
			s.replies.keep(x.BatchID, x.answer, wire.ShortAnswer)
		} else {
			r.exec.skipBatch(e, b)
		}
		answers[i] = b.Answer
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Contains(r.inflight, pr) { // otherwise it has failed, and its batches may have been reused
		for i, b := range pr.requests {
			b.Answer, answers[i] = answers[i], b.Answer
		}
	}
	releaseAll(&answers)
}
