package replica

import (
	"testing"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/memory"
	"github.com/cachedserver/cached/server/shard/wire"
)

// TestWhatCanBeDoneWithAQueue names each state of a partition that decides.
func TestWhatCanBeDoneWithAQueue(t *testing.T) {
	write, script := new(Request), new(Request)
	write.Flags, script.Flags, script.Seq = wire.FlagWrites, wire.FlagWrites|wire.FlagSpeculate, 2
	eviction := &Request{Batch: wire.Batch{Flags: wire.FlagWrites}, evict: &memory.Eviction{}}
	behindRun := func(change func(*Replica, *speculation)) func(*Replica) {
		return func(r *Replica) {
			s := &speculation{runs: []*proposal{r.queue.track([]*Request{{Batch: wire.Batch{Seq: 1}}})}}
			s.runs[0].speculation = s
			r.speculated.Store(s)
			r.shutGate(speculating)
			change(r, s)
		}
	}
	counted := &Request{Batch: wire.Batch{Flags: wire.FlagWrites, Count: 1}}
	large := &Request{Batch: wire.Batch{Flags: wire.FlagWrites, Count: 1}, growth: maxJoined}
	beforeScript := func(slow bool, inflight ...*proposal) func(*Replica) {
		return func(r *Replica) {
			b := &Request{Batch: wire.Batch{Flags: script.Flags, Count: 1}, turn: &Turn{Batch: &engine.Batch{MayRunLong: slow}}}
			r.queue.inRound, r.queue.inflight, r.queue.queued = true, inflight, append(r.queue.queued, b)
		}
	}
	for _, x := range []struct {
		name   string
		queued *Request
		change func(*Replica)
		want   step
	}{
		{"a write, and its round has begun", write, func(r *Replica) { r.queue.inRound = true }, stepPropose},
		{"a write before a script", counted, beforeScript(false), stepSpeculate},
		{"a write before a slow script", counted, beforeScript(true), stepPropose},
		{"a write before a script that must wait", counted, beforeScript(false, new(proposal)), stepPropose},
		{"a write with a large result before a script", large, beforeScript(false), stepPropose},
		{"a write, between rounds", write, func(*Replica) {}, stepJoin},
		{"a script, between rounds", script, func(*Replica) {}, stepJoin},
		{"a script, and its round has begun", script, func(r *Replica) { r.queue.inRound = true }, stepSpeculate},
		{"a script, and an entry is in flight that cannot be applied early", script, func(r *Replica) { r.queue.inflight = []*proposal{{}} }, stepNone},
		{"a write, and an entry is in flight", write, func(r *Replica) { r.queue.inflight = []*proposal{{}} }, stepJoin},
		{"a write, and a prepare is in flight whose run was rolled back", write, func(r *Replica) { r.state.fire(onPrepareProposed) }, stepNone},
		{"a write, and many entries are in flight", write, func(r *Replica) { r.queue.inflight = make([]*proposal, maxInflight) }, stepNone},
		{"what was speculated is not committed", write, func(r *Replica) { r.shutGate(speculating) }, stepNone},
		{"a write behind a run", write, behindRun(func(*Replica, *speculation) {}), stepJoin},
		{"a write behind a transaction over several partitions", write, behindRun(func(_ *Replica, s *speculation) { s.locked = true }), stepNone},
		{"an eviction behind a run", eviction, behindRun(func(*Replica, *speculation) {}), stepSpeculate},
		{"a script behind a run", script, behindRun(func(*Replica, *speculation) {}), stepJoin},
		{"a script behind a run that has failed", script, behindRun(func(_ *Replica, s *speculation) { s.failed = true }), stepNone},
		{"a script behind the last of many runs", script, behindRun(func(_ *Replica, s *speculation) { s.closed = true }), stepNone},
		{"a script behind a run and a tick", script, behindRun(func(r *Replica, _ *speculation) { r.queue.track(nil) }), stepNone},
		{"a script behind a run that a read waits for", script, behindRun(func(r *Replica, _ *speculation) { r.queue.waitingReads = []*Request{{}} }), stepNone},
		{"the log is full", write, func(r *Replica) { r.state.fire(onLogRefused) }, stepNone},
		{"the log is full, and a script would be run in vain", script, func(r *Replica) { r.state.fire(onLogRefused) }, stepNone},
		{"another node leads", write, func(r *Replica) { r.state.fire(onDeposed) }, stepNone},
	} {
		r := &Replica{host: &host.Host{Config: host.Config{Engine: &engine.Engine{}}}, Marks: new(marks.State), queue: writeQueue{queued: []*Request{x.queued}}}
		r.state.fire(onElected)
		x.change(r)
		if got := r.next(); got != x.want {
			t.Errorf("%s: step %d, want %d", x.name, got, x.want)
		}
	}
}

// TestAnEntryTakesTheFirstBatch: between the judgement that a batch has to be speculated and its
// being taken from the queue, the last who waited for its key may leave, or the first come.
func TestAnEntryTakesTheFirstBatch(t *testing.T) {
	r := &Replica{}
	first, second := new(Request), new(Request)
	first.Flags, second.Flags = wire.FlagSpeculate, wire.FlagSpeculate
	r.queue.queued = []*Request{first, second}
	if list := r.queue.dequeue(r.entryEnd()); len(list) != 1 || list[0] != first || len(r.queue.queued) != 1 {
		t.Errorf("%d batches are taken, %d left", len(list), len(r.queue.queued))
	}
}

// TestWaitingTransactionsShareOneEntry: writes and transactions that wait for the same round trip
// share the next one, but nobody waits for a transaction that may take long.
func TestWaitingTransactionsShareOneEntry(t *testing.T) {
	r := &Replica{}
	transaction := func(long bool) *Request {
		b := new(Request)
		b.Flags, b.turn = wire.FlagWrites|wire.FlagSpeculate, &Turn{Batch: &engine.Batch{MayRunLong: long}}
		return b
	}
	plain := new(Request)
	plain.Flags = wire.FlagWrites
	r.queue.queued = []*Request{plain, transaction(true), transaction(false), plain, transaction(false), transaction(true), plain}
	for _, want := range []int{1, 4, 2, 0} {
		if len(r.queue.queued) == 0 {
			break
		}
		list := r.queue.dequeue(r.queue.speculationEnd())
		if len(list) != want {
			t.Errorf("%d go together, want %d", len(list), want)
		}
	}
}
