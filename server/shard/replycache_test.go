package shard

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
)

func TestForgottenRepliesAreRefused(t *testing.T) {
	var w replyCache
	o := w.of(7, 1)
	for _, mark := range []uint64{0, transactionSeq, longSeq} {
		size := uint64(replyCacheSize)
		if mark == longSeq {
			size = longSize
		}
		if v, _ := o.look(mark | 3); v != fresh {
			t.Errorf("%x: nothing was applied, but %v", mark, v)
		}
		for seq := uint64(1); seq <= size+3; seq++ {
			o.keep(mark|seq, []byte{byte(seq)}, maxAnswer)
		}
		for seq, want := range map[uint64]verdict{1: unknown, 3: unknown, 4: alreadyApplied, size + 3: alreadyApplied, size + 4: fresh} {
			if v, answer := o.look(mark | seq); v != want || v == alreadyApplied && answer[0] != byte(seq) {
				t.Errorf("%x, number %d: %v %v", mark, seq, v, answer)
			}
		}
	}
	var back replyCache
	d := pack.Reader{Rest: w.append(nil)}
	if back.read(&d); d.Bad || len(d.Rest) != 0 {
		t.Fatal(d.Bad, len(d.Rest))
	}
	if string(back.append(nil)) != string(w.append(nil)) {
		t.Error("the window changes on its way through a snapshot")
	}
	for _, seq := range []uint64{3, transactionSeq | 3, longSeq | 3} {
		if v, _ := back.of(7, 1).look(seq); v != unknown {
			t.Errorf("after the snapshot: %x is %v", seq, v)
		}
	}
}

func TestAnUnexecutedBlockingCallIsRenumbered(t *testing.T) {
	l := new(Log)
	b := &batch{Batch: wire.Batch{Flags: wire.FlagBlocks, Seq: l.longNumber()}}
	was := b.Seq
	l.renumber(b)
	if b.Seq <= was || b.Seq&longSeq == 0 {
		t.Errorf("from %x to %x", was, b.Seq)
	}
}

func TestTransactionsAreBoundedByTheReplyCache(t *testing.T) {
	var n sequencer
	first := n.await(0, never, nil)
	for range replyCacheSize - 1 {
		n.await(0, never, nil)
	}
	if n.await(0, never, nil) != 0 {
		t.Error("one too many")
	}
	n.pass(first)
	if got := n.await(0, never, nil); got != replyCacheSize+1 {
		t.Errorf("%x", got)
	}
}

func TestLargePopRepliesAreLimitedAndWaitForTheEntryVersion(t *testing.T) {
	for want, e := range map[int]*wire.Entry{0: {Version: largePopsFrom - 1}, largePopBytes: {Version: largePopsFrom}} {
		var o originReplies
		for n := range uint64(100) {
			o.keep(longSeq|(n+1), make([]byte, maxPopAnswer), answerLimit(longSeq, e))
		}
		kept := 0
		for _, s := range o.long {
			kept += len(s.answer)
		}
		if oldest, _ := o.look(longSeq | 1); kept != want || oldest != unknown {
			t.Errorf("entry version %d: %d bytes are kept, want %d; the oldest reply is %v", e.Version, kept, want, oldest)
		}
	}
}

func TestATransactionKeepsWaitingForANumberBeyondTheTimeout(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		const waiters = 5
		var n sequencer
		for range replyCacheSize {
			n.await(0, never, nil)
		}
		numbers := make(chan uint64, waiters)
		for range waiters {
			go func() { numbers <- n.await(time.Second, func() bool { return true }, nil) }()
		}
		for i := uint64(1); i <= waiters; i++ {
			time.Sleep(700 * time.Millisecond)
			n.pass(i)
			if got := <-numbers; got != replyCacheSize+i {
				t.Errorf("waiter %d got number %d", i, got)
			}
		}
	})
}

func never() bool { return false }
