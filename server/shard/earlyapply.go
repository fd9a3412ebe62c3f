package shard

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A run must see the writes that precede it in the log. Instead of waiting for their commit, the leader applies
// the plain entries in flight early, under the run's savepoint. They then belong to the speculation like runs.
// Such entries are deterministic, so followers get the same result when they apply them at commit.

// earlyEntry is the state of a plain entry that may be applied early.
type earlyEntry struct {
	keys    keySet
	batches []earlyBatch
}

// earlyBatch records what the reply cache must learn when the entry commits.
type earlyBatch struct {
	batchID
	client uint64
	ran    bool // false for the retry of a batch that had already run
	answer []byte
}

// mayApplyEarly reports whether a plain entry is small and changes only the keys that it names. The marks of
// mirrored keys need the entry's index, which is not known yet. It must be called with mu held.
func (pt *partition) mayApplyEarly(pr *proposal) bool {
	if !pr.plain || pr.abandoned != nil || len(pr.entry) > 2*wire.MaxEntry || pt.marked.Load() {
		return false
	}
	if pr.early == nil {
		pr.early = new(earlyEntry)
		if e, keys := pt.ownEntry(pr.entry), &pr.early.keys; e.Kind == wire.KindBatches {
			eachWrite(pt.log.host.Table, &e, func(cmd *command.Command, args [][]byte) {
				keys.add(cmd, args)
				keys.all = keys.all || cmd.Is(command.Marks)
			})
		} else {
			keys.addEntry(pt.log.host.Table, &e)
		}
	}
	return !pr.early.keys.all
}

// applyEarly adds the plain entries in flight to a speculation. It must be called with applyMu held.
func (pt *partition) applyEarly(s *speculation) {
	for pr := pt.claimPlain(s); pr != nil; pr = pt.claimPlain(s) {
		e := pt.ownEntry(pr.entry)
		pt.latestRunTime.Store(max(pt.latestRunTime.Load(), e.Now))
		if e.Kind == wire.KindBatches {
			pt.applyBatchesEarly(pr, &e)
		} else {
			pt.replayRun(pr)
		}
		s.hide(pr.early.keys)
		pt.addEntry(pr, false)
	}
}

// claimPlain assigns the oldest entry that the keyspace lacks to s and returns it, or nil if there is none.
func (pt *partition) claimPlain(s *speculation) *proposal {
	pt.mu.Lock()
	defer pt.mu.Unlock()
	for _, pr := range pt.inflight {
		if pr.early == nil || pr.speculation != nil || pr.applying {
			continue
		}
		pr.speculation, s.failed = s, s.failed || !pr.plain
		pt.speculated.Store(s) // so that a loss of leadership fails it
		s.countEvictions(pr.batches)
		for _, b := range pr.batches {
			pr.early.batches = append(pr.early.batches, earlyBatch{batchID: batchID{b.Origin, b.Seq}, client: b.client})
		}
		return pr
	}
	return nil
}

func (pt *partition) applyBatchesEarly(pr *proposal, e *wire.Entry) {
	s, answers := pr.speculation, make([][]byte, len(pr.early.batches))
	pt.eachBatch(e, func(i int, b *batch) {
		x := &pr.early.batches[i]
		if b.client, x.ran = x.client, !pt.answerKnown(s, b); x.ran {
			b.answer = pt.runBatch(e, b, nil)
			x.answer = bytes.Clone(b.answer[:min(len(b.answer), maxAnswer+1)])
			s.replies.keep(x.batchID, x.answer, maxAnswer)
		} else {
			pt.skipBatch(e, b)
		}
		answers[i] = b.answer
	})
	pt.mu.Lock()
	defer pt.mu.Unlock()
	if slices.Contains(pt.inflight, pr) { // otherwise it has failed, and its batches may have been reused
		for i, b := range pr.batches {
			b.answer = answers[i]
		}
	}
}

// replayRun applies the changes of a speculation's entry to the keyspace, without updating the reply cache.
func (pt *partition) replayRun(pr *proposal) {
	e := pt.ownEntry(pr.entry)
	if e.Kind != wire.KindBatches {
		d := answersOf(&e)
		eachAnswer(&d, func(uint64, uint64, []byte) {})
		pt.begin(&e)
		pt.replayEffects(&e, &d)
		return
	}
	defer pt.call.DB.MuteLookups(pt.call.DB.MuteLookups(true))
	pt.eachBatch(&e, func(i int, b *batch) {
		if pr.early.batches[i].ran {
			pt.runBatch(&e, b, nil)
		} else {
			pt.skipBatch(&e, b)
		}
	})
}

// rememberRun adds the replies of a speculation's committed entry to the reply cache.
func (pt *partition) rememberRun(pr *proposal) {
	e := pt.ownEntry(pr.entry)
	if e.Kind != wire.KindBatches {
		d := answersOf(&e)
		pt.remember(&e, &d)
		return
	}
	for _, x := range pr.early.batches {
		if x.seq == 0 {
			continue
		}
		if replies := pt.replies.of(x.origin, e.Now); x.ran {
			replies.keep(x.seq, x.answer, maxAnswer)
		}
	}
}
