package fsm

import (
	"testing"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
)

func TestForgottenRepliesAreRefused(t *testing.T) {
	var w replyCache
	o := w.of(7, 0, 1)
	for _, mark := range []uint64{0, TransactionSeq, BlockingSeq} {
		size := uint64(ReplyCacheSize)
		if mark == BlockingSeq {
			size = longSize
		}
		if v, _ := o.look(mark | 3); v != fresh {
			t.Errorf("%x: nothing was applied, but %v", mark, v)
		}
		for seq := uint64(1); seq <= size+3; seq++ {
			o.keep(mark|seq, []byte{byte(seq)}, wire.ShortAnswer)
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
	for _, seq := range []uint64{3, TransactionSeq | 3, BlockingSeq | 3} {
		if v, _ := back.of(7, 0, 1).look(seq); v != unknown {
			t.Errorf("after the snapshot: %x is %v", seq, v)
		}
	}
}

func TestLargePopRepliesAreLimitedAndWaitForTheEntryVersion(t *testing.T) {
	for want, e := range map[int]*wire.Entry{0: {Version: largePopsFrom - 1}, largePopBytes: {Version: largePopsFrom}} {
		var o originReplies
		for n := range uint64(100) {
			o.keep(BlockingSeq|(n+1), make([]byte, maxPopAnswer), answerLimit(BlockingSeq, e))
		}
		kept := 0
		for _, s := range o.long {
			kept += len(s.answer)
		}
		if oldest, _ := o.look(BlockingSeq | 1); kept != want || oldest != unknown {
			t.Errorf("entry version %d: %d bytes are kept, want %d; the oldest reply is %v", e.Version, kept, want, oldest)
		}
	}
}

func TestLanesDoNotReplaceEachOthersReplies(t *testing.T) {
	for _, kind := range []uint64{0, TransactionSeq, BlockingSeq} {
		var w, restored replyCache
		uncommitted := uncommittedReplies{}
		keep := func(seq uint64) {
			w.of(7, seq, 1).keep(seq, []byte("reply"), wire.ShortAnswer)
			uncommitted.keep(wire.BatchID{Origin: 7, Seq: seq}, []byte("reply"), wire.ShortAnswer)
		}
		keep(kind | 1)
		for n := range uint64(longSize + 1) {
			keep(kind | 1<<LaneShift | (n + 1))
		}
		restored.read(&pack.Reader{Rest: w.append(nil)})
		for seq, want := range map[uint64]verdict{1: alreadyApplied, 2: fresh, 1<<LaneShift | longSize: alreadyApplied} {
			after, _ := restored.look(7, kind|seq)
			if before, _ := uncommitted.look(wire.BatchID{Origin: 7, Seq: kind | seq}); before != want || after != want {
				t.Errorf("%x is %v before its commit and %v after it, want %v", kind|seq, before, after, want)
			}
		}
	}
}

func TestLateTransactionKeepsTheLargeRepliesOfNewerOnes(t *testing.T) {
	var o originReplies
	for n := range uint64(20) {
		o.keep(TransactionSeq|(n^1+1), make([]byte, maxPopAnswer), maxPopAnswer) // 2, 1, 4, 3, ...
	}
	if v, _ := o.look(TransactionSeq | 20); v != alreadyApplied {
		t.Errorf("the newest reply is %v", v)
	}
}
