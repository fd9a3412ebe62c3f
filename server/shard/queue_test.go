package shard

import (
	"testing"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// TestWhatCanBeDoneWithAQueue names each state of a partition that decides.
func TestWhatCanBeDoneWithAQueue(t *testing.T) {
	write, script := newBatch(), newBatch()
	write.Flags, script.Flags, script.Seq = wire.FlagWrites, wire.FlagWrites|wire.FlagSpeculate, 2
	eviction := &batch{Batch: wire.Batch{Flags: wire.FlagWrites}, evict: &memory.Eviction{}}
	behindRun := func(change func(*partition, *speculation)) func(*partition) {
		return func(pt *partition) {
			s := &speculation{runs: []*proposal{pt.track([]*batch{{Batch: wire.Batch{Seq: 1}}})}}
			s.runs[0].speculation = s
			pt.speculated.Store(s)
			pt.shutGate(ranAhead)
			change(pt, s)
		}
	}
	for _, x := range []struct {
		name   string
		queued *batch
		change func(*partition)
		want   step
	}{
		{"a write, and its round has begun", write, func(pt *partition) { pt.inRound = true }, stepPropose},
		{"a write, between rounds", write, func(*partition) {}, stepJoin},
		{"a script, between rounds", script, func(*partition) {}, stepJoin},
		{"a script, and its round has begun", script, func(pt *partition) { pt.inRound = true }, stepSpeculate},
		{"a script, and an entry is in flight that cannot be applied early", script, func(pt *partition) { pt.inflight = []*proposal{{}} }, stepNone},
		{"a write, and an entry is in flight", write, func(pt *partition) { pt.inflight = []*proposal{{}} }, stepJoin},
		{"a write, and a prepare is in flight whose run was rolled back", write, func(pt *partition) { pt.state.fire(onPrepareProposed) }, stepNone},
		{"a write, and many entries are in flight", write, func(pt *partition) { pt.inflight = make([]*proposal, maxInflight) }, stepNone},
		{"what was speculated is not committed", write, func(pt *partition) { pt.shutGate(ranAhead) }, stepNone},
		{"a write behind a run", write, behindRun(func(*partition, *speculation) {}), stepJoin},
		{"a write behind a transaction over several partitions", write, behindRun(func(_ *partition, s *speculation) { s.alone = true }), stepNone},
		{"an eviction behind a run", eviction, behindRun(func(*partition, *speculation) {}), stepSpeculate},
		{"a script behind a run", script, behindRun(func(*partition, *speculation) {}), stepJoin},
		{"a script behind a run that has failed", script, behindRun(func(_ *partition, s *speculation) { s.failed = true }), stepNone},
		{"a script behind the last of many runs", script, behindRun(func(_ *partition, s *speculation) { s.closed = true }), stepNone},
		{"a script behind a run and a tick", script, behindRun(func(pt *partition, _ *speculation) { pt.track(nil) }), stepNone},
		{"a script behind a run that a read waits for", script, behindRun(func(pt *partition, _ *speculation) { pt.waitingReads = []*batch{{}} }), stepNone},
		{"the log is full", write, func(pt *partition) { pt.state.fire(onLogRefused) }, stepNone},
		{"the log is full, and a script would be run in vain", script, func(pt *partition) { pt.state.fire(onLogRefused) }, stepNone},
		{"another node leads", write, func(pt *partition) { pt.state.fire(onDeposed) }, stepNone},
	} {
		pt := &partition{log: &Log{host: &host.Host{Config: host.Config{Engine: &engine.Engine{}}}}, writeQueue: writeQueue{queued: []*batch{x.queued}}}
		pt.state.fire(onElected)
		x.change(pt)
		if got := pt.next(); got != x.want {
			t.Errorf("%s: step %d, want %d", x.name, got, x.want)
		}
	}
}

// TestAnEntryTakesTheFirstBatch: between the judgement that a batch has to be speculated and its
// being taken from the queue, the last who waited for its key may leave, or the first come.
func TestAnEntryTakesTheFirstBatch(t *testing.T) {
	pt := &partition{log: &Log{}}
	first, second := newBatch(), newBatch()
	first.Flags, second.Flags = wire.FlagSpeculate, wire.FlagSpeculate
	pt.queued = []*batch{first, second}
	if list := pt.dequeue(pt.entryEnd()); len(list) != 1 || list[0] != first || len(pt.queued) != 1 {
		t.Errorf("%d batches are taken, %d left", len(list), len(pt.queued))
	}
}

// TestWaitingTransactionsShareOneEntry: writes and transactions that wait for the same round trip
// share the next one, but nobody waits for a transaction that may take long.
func TestWaitingTransactionsShareOneEntry(t *testing.T) {
	pt := &partition{log: &Log{}}
	transaction := func(long bool) *batch {
		b := newBatch()
		b.Flags, b.exclusive = wire.FlagWrites|wire.FlagSpeculate, &Turn{Batch: &engine.Batch{MayRunLong: long}}
		return b
	}
	plain := newBatch()
	plain.Flags = wire.FlagWrites
	pt.queued = []*batch{plain, transaction(true), transaction(false), plain, transaction(false), transaction(true), plain}
	for _, want := range []int{1, 4, 2, 0} {
		if len(pt.queued) == 0 {
			break
		}
		list := pt.dequeue(pt.speculationEnd())
		if len(list) != want {
			t.Errorf("%d go together, want %d", len(list), want)
		}
	}
}
