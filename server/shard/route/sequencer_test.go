package route

import (
	"testing"

	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

func TestAnUnexecutedBlockingCallIsRenumbered(t *testing.T) {
	ks, err := store.Open(store.Options{Partitions: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	rt := &Router{host: &host.Host{Keyspace: ks}, targets: make([]target, 2)}
	b := &batch{Request: replica.Request{Batch: wire.Batch{Flags: wire.FlagBlocks, Seq: rt.nextBlockingSeq(0)}}}
	was := b.Seq
	rt.renumber(b)
	if b.Seq <= was || b.Seq&fsm.BlockingSeq == 0 {
		t.Errorf("from %x to %x", was, b.Seq)
	}
}

// A leader applies a cancellation to all of its partitions.
func TestBlockingCallsOfDifferentPartitionsHaveDifferentNumbers(t *testing.T) {
	ks, err := store.Open(store.Options{Partitions: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	rt := &Router{host: &host.Host{Keyspace: ks}, targets: make([]target, 2)}
	first, second := rt.nextBlockingSeq(0), rt.nextBlockingSeq(1)
	if first == second || rt.targets[0].blocking.receipt().Covers(first) || rt.targets[1].blocking.receipt().Covers(second) {
		t.Errorf("the calls in flight, %x and %x, are equal or have a receipt", first, second)
	}
}

func TestBatchesTakeTheFirstFreeLane(t *testing.T) {
	var n sequencer
	b := new(batch)
	lane := func() int { return int(b.Seq &^ fsm.HeldSeq >> fsm.LaneShift) }
	for i := range fsm.ReplyCacheSize + 1 {
		if !n.next(b, window{lanes: fsm.Lanes, batches: 1000}) || lane() != i/fsm.ReplyCacheSize {
			t.Fatalf("batch %d gets the number %x", i, b.Seq)
		}
	}

	n.release(fsm.HeldSeq | 1)
	if !n.next(b, window{lanes: 1, batches: 1000}) || lane() != 0 {
		t.Errorf("a batch gets the number %x after a split", b.Seq)
	}
}

func TestWindowLimitsTheBatchesOfAllLanes(t *testing.T) {
	var n sequencer
	first, w := new(batch), window{lanes: fsm.Lanes, batches: 1}
	if !n.next(first, w) || n.next(new(batch), w) || len(n.release(first.Seq)) != 1 {
		t.Error("the second batch does not wait for the first")
	}
}

func TestBatchesInFlightAreBoundedByTheReplyCache(t *testing.T) {
	var n sequencer
	for range fsm.ReplyCacheSize {
		n.next(new(batch), window{lanes: 1, batches: 1000})
	}
	last := new(batch)
	if n.next(last, window{lanes: 1, batches: 1000}) || len(n.release(2)) != 0 {
		t.Error("a batch would replace the reply of one in flight")
	}
	if next := n.release(1); len(next) != 1 || last.Seq != fsm.HeldSeq|(fsm.ReplyCacheSize+1) {
		t.Errorf("%d batches continue, and the last has the number %d", len(next), last.Seq)
	}
}
