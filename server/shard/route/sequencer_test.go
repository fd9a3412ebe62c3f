package route

import (
	"testing"

	"github.com/cachedserver/cached/server/shard/replica"
	"github.com/cachedserver/cached/server/shard/wire"
)

func TestAnUnexecutedBlockingCallIsRenumbered(t *testing.T) {
	rt := new(Router)
	b := &batch{Request: replica.Request{Batch: wire.Batch{Flags: wire.FlagBlocks, Seq: rt.nextBlockingSeq()}}}
	was := b.Seq
	rt.renumber(b)
	if b.Seq <= was || b.Seq&replica.BlockingSeq == 0 {
		t.Errorf("from %x to %x", was, b.Seq)
	}
}

func TestBatchesInFlightAreBoundedByTheReplyCache(t *testing.T) {
	var n sequencer
	for range replica.ReplyCacheSize {
		n.next(new(batch))
	}
	last := new(batch)
	if n.next(last) || len(n.release(2)) != 0 {
		t.Error("a batch would replace the reply of one in flight")
	}
	if next := n.release(1); len(next) != 1 || last.Seq != replica.ReplyCacheSize+1 {
		t.Errorf("%d batches continue, and the last has the number %d", len(next), last.Seq)
	}
}
