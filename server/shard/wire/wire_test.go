package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

func words(s string) [][]byte { return bytes.Split([]byte(s), []byte(" ")) }

func sampleEntry() Entry {
	return Entry{Version: 3, Kind: KindBatches, Proposer: 0x0102030405060708, ProposalID: 300, Epoch: 2,
		Now: 0x0199aabbccdd, Seed: 0x1112131415161718, Limits: Limits{MaxString: 512 << 20, SparseHLL: 3000}}
}

func sampleBatch() *Batch {
	b := &Batch{Origin: 0x2122232425262728, Seq: 129, Flags: FlagWrites | FlagMemory, DB: 5}
	b.Add(words("SET k "))
	b.Add(words("GET k"))
	return b
}

func sampleCall() *TxCall {
	return &TxCall{Flags: CallRESP3 | CallScripted, DB: 1, Client: 200, Node: 0x3132333435363738, Args: words("DEL k")}
}

// Earlier releases read and write these bytes. If this test fails, fix the code and not the test.
func TestEncodingsAreStable(t *testing.T) {
	e := sampleEntry()
	for _, c := range []struct {
		name string
		got  []byte
		want string
	}{
		{"entry", e.AppendHead(nil), "03 01 0807060504030201 ac02 02 ddccbbaa99010000 1817161514131211 8080808002 b817"},
		{"batch", sampleBatch().Append(nil), "2827262524232221 8101 21 05 02 0f  03 03534554 016b 00  02 03474554 016b"},
		{"message", TxHead(TxJoin|TxCalls, TxID{Home: 4, Term: 7, Number: 300}, 9), "03 04 07 ac02 09"},
		{"call", sampleCall().Append(nil), "05 01 c801 3837363534333231 02 0344454c 016b"},
		{"kinds", []byte{KindBatches, KindEffects, KindTick, KindDigest, KindPrepare, KindDecide, KindFinish, KindMirrors, KindRetime},
			"01 02 03 04 05 06 07 08 09"},
		{"batch flags", []byte{FlagWrites, FlagRESP3, FlagNoTouch, FlagSpeculate, FlagBlocks, FlagMemory, FlagNoMemory, FlagNoLease},
			"01 02 04 08 10 20 40 80"},
		{"operations", asBytes(TxJoin, TxCalls, TxPrepare, TxTry, TxAbort, TxCommit, TxAsk, TxParallel),
			"01 02 04 08 10 20 40 80"},
		{"statuses", asBytes(TxDone, TxMoved, TxBroken, TxBusy, TxFull, TxRefused, TxUndecided, TxCommitted, TxAborted),
			"00 01 02 03 04 05 06 07 08"},
		{"call flags", []byte{CallRESP3, CallNoTouch, CallScripted, CallCut, CallRepeat, CallBlockReads, CallUsage},
			"01 02 04 08 10 20 40"},
	} {
		if got, want := hex.EncodeToString(c.got), strings.ReplaceAll(c.want, " ", ""); got != want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, want)
		}
	}
}

func asBytes[T ~uint8](values ...T) (b []byte) {
	for _, v := range values {
		b = append(b, byte(v))
	}
	return b
}

func TestEntryRoundTrip(t *testing.T) {
	const most = math.MaxUint64
	extreme := Entry{Version: 1, Kind: KindMirrors, Proposer: most, ProposalID: most, Epoch: most, Now: -1, Seed: most, Limits: Limits{most, most}}
	for _, want := range []Entry{sampleEntry(), extreme} {
		want.Body = sampleBatch().Append(nil)
		want.Raw = append(want.AppendHead(nil), want.Body...)
		if got, err := ReadEntry(want.Raw); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("ReadEntry = %+v, %v; want %+v", got, err, want)
		}
	}
}

func TestBatchRoundTrip(t *testing.T) {
	want := sampleBatch()
	var got Batch
	d := pack.Reader{Rest: want.Append(nil)}
	if got.Decode(&d); d.Bad || d.More() || !reflect.DeepEqual(&got, want) {
		t.Fatalf("Decode = %+v, want %+v", got, want)
	}
	d = pack.Reader{Rest: got.Body}
	var args [][]byte
	for _, command := range []string{"SET k ", "GET k"} {
		if args = ReadArgs(&d, args); !reflect.DeepEqual(args, words(command)) {
			t.Errorf("ReadArgs = %q, want %q", args, command)
		}
	}
}

func TestTransactionRoundTrip(t *testing.T) {
	id, call := TxID{Home: 1023, Term: 1 << 40, Number: math.MaxUint64}, sampleCall()
	d := pack.Reader{Rest: call.Append(id.Append(nil))}
	if got := ReadTxID(&d); got != id {
		t.Errorf("ReadTxID = %+v, want %+v", got, id)
	}
	if got := ReadTxCall(&d); d.Bad || d.More() || !reflect.DeepEqual(&got, call) {
		t.Errorf("ReadTxCall = %+v, want %+v", got, call)
	}
}

func TestUnknownEntryVersionIsRejected(t *testing.T) {
	for _, version := range []uint8{0, protocol.LatestEntryVersion + 1} {
		e := Entry{Version: version}
		if _, err := ReadEntry(e.AppendHead(nil)); err == nil || !strings.Contains(err.Error(), "format version") {
			t.Errorf("version %d: %v", version, err)
		}
	}
}

func TestTruncatedInputIsRejected(t *testing.T) {
	e := sampleEntry()
	head, batch, call := e.AppendHead(nil), sampleBatch().Append(nil), sampleCall().Append(nil)
	for n := 1; n < len(head); n++ {
		if _, err := ReadEntry(head[:n]); !errors.Is(err, ErrMalformed) {
			t.Errorf("%d bytes of an entry: %v", n, err)
		}
	}
	for n := range batch {
		d := pack.Reader{Rest: batch[:n]}
		if new(Batch).Decode(&d); !d.Bad {
			t.Errorf("%d bytes of a batch were accepted", n)
		}
	}
	for n := range call {
		d := pack.Reader{Rest: call[:n]}
		if ReadTxCall(&d); !d.Bad {
			t.Errorf("%d bytes of a call were accepted", n)
		}
	}
}

func TestReusedBuffersNeedNoAllocations(t *testing.T) {
	var in, out Batch
	var buf []byte
	var args [][]byte
	set := words("SET key value")
	if n := testing.AllocsPerRun(100, func() {
		in = Batch{Body: in.Body[:0]}
		in.Add(set)
		buf = in.Append(buf[:0])
		out.Decode(&pack.Reader{Rest: buf})
		args = ReadArgs(&pack.Reader{Rest: out.Body}, args)
	}); n != 0 {
		t.Errorf("%v allocations per command, want 0", n)
	}
}
