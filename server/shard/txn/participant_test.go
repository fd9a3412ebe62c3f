package txn

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
)

var (
	goldenID     = participantID{wire.TxID{Home: 1, Term: 2, Number: 300}, 5}
	goldenCalls  = []wire.TxCall{{Flags: wire.CallRESP3, DB: 3, Client: 4, Node: 9, Args: [][]byte{[]byte("GET"), []byte("k")}}}
	goldenGuards = []engine.Guard{engine.ReadGuard(&pack.Reader{Rest: []byte(guardBytes)})} // must be relayed unchanged
)

const (
	idBytes    = "\x01\x02\xac\x02\x05"
	callBytes  = "\x01\x03\x04\x09\x00\x00\x00\x00\x00\x00\x00\x02\x03GET\x01k"
	guardBytes = "\x01w\x03\x06\x07\x00\x00\x00"
)

// goldenRequests has the encodings of release 0.4.0.
var goldenRequests = []struct {
	request request
	body    string
}{
	{request{op: wire.TxJoin}, "\x01" + idBytes + "\x00\x00"},
	{request{op: wire.TxJoin | wire.TxTry, needs: 128, guards: goldenGuards}, "\x09" + idBytes + "\x80\x01\x01" + guardBytes},
	{request{op: wire.TxJoin | wire.TxParallel | wire.TxPrepare, calls: goldenCalls}, "\x87" + idBytes + "\x00\x00" + callBytes},
	{request{calls: slices.Repeat(goldenCalls, 2)}, "\x02" + idBytes + callBytes + callBytes},
	{request{op: wire.TxPrepare}, "\x04" + idBytes},
	{request{op: wire.TxAbort}, "\x10" + idBytes},
	{request{op: wire.TxCommit}, "\x20" + idBytes},
	{request{op: wire.TxAsk}, "\x40" + idBytes},
}

func TestRequestsKeepTheirReleasedEncoding(t *testing.T) {
	for _, golden := range goldenRequests {
		want, body := golden.request, []byte(golden.body)
		if got := want.encode(goldenID.id, goldenID.p); !bytes.Equal(got, body) {
			t.Errorf("%+v is encoded as %x, want %x", want, got, body)
		}
		want.op = wire.TxOp(body[0]) // encode adds wire.TxCalls
		if got, to, ok := decodeRequest(body); !ok || to != goldenID || !reflect.DeepEqual(got, want) {
			t.Errorf("%x is decoded as %+v, %+v, %v", body, got, to, ok)
		}
		if _, _, ok := decodeRequest(body[:len(body)-1]); ok {
			t.Errorf("%x is accepted without its last byte", body)
		}
	}
}

func FuzzDecodeRequest(f *testing.F) {
	for _, golden := range goldenRequests {
		f.Add([]byte(golden.body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		want, id, ok := decodeRequest(body)
		if !ok {
			return
		}
		if slices.ContainsFunc(want.calls, func(c wire.TxCall) bool { return len(c.Args) == 0 }) {
			t.Error("a call without a command is accepted")
		}
		if got, to, ok := decodeRequest(want.encode(id.id, id.p)); !ok || to != id || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v for %+v is decoded as %+v, %+v, %v", want, id, got, to, ok)
		}
	})
}
