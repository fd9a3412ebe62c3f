package session

import (
	"bytes"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
)

func TestWhatABlockingCallTookIsPutBackInItsOrder(t *testing.T) {
	table, err := NewTable()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ call, reply, want string }{
		{"BLPOP a b 0", "*2 $1 b $1 x", "LPUSH b x"},
		{"BRPOP a b 0", "*2 $1 b $1 x", "RPUSH b x"},
		{"BLMPOP 0 2 a b LEFT COUNT 2", "*2 $1 b *2 $1 x $1 y", "LPUSH b y x"},
		{"BLMPOP 0 2 a b right", "*2 $1 b *2 $1 y $1 x", "RPUSH b x y"},
		{"BZPOPMIN a b 0", "*3 $1 b $1 m $3 1.5", "ZADD b NX 1.5 m"},
		{"BZPOPMAX a b 0", "*3 $1 b $1 m ,1.5", "ZADD b NX 1.5 m"},
		{"BZMPOP 0 2 a b MIN COUNT 2", "*2 $1 b *2 *2 $1 m $1 1 *2 $1 n $1 2", "ZADD b NX 1 m 2 n"},
		{"BLMOVE a b LEFT LEFT 0", "$1 x", ""},
		{"BLPOP a b 0", "*-1", ""},
		{"BLPOP a b 0", "_", ""},
		{"BLPOP a b 0", "-ERR no", ""},
	} {
		args := bytes.Fields([]byte(c.call))
		cmd, err := table.Resolve(args)
		if err != nil {
			t.Fatal(err)
		}
		reply := strings.ReplaceAll(c.reply, " ", "\r\n") + "\r\n"
		if strings.HasPrefix(c.reply, "-") {
			reply = c.reply + "\r\n"
		}
		if got := string(bytes.Join(undoOf(cmd, args, []byte(reply)), []byte(" "))); got != c.want {
			t.Errorf("%s that took %q: %q, want %q", c.call, c.reply, got, c.want)
		}
	}
}

func TestQueuedUndosAreJoinedAndSplitInOrder(t *testing.T) {
	var q undoQueues
	key, large := undoKey{0, "q"}, strings.Repeat("x", maxUndoBytes)
	for i, call := range []string{"LPUSH q a", "LPUSH q b c", "RPUSH q d", "ZADD q NX 1 e", "ZADD q NX 2 f 3 " + large + " 4 g"} {
		if first := q.add(key, undo{call: bytes.Fields([]byte(call))}); first != (i == 0) {
			t.Errorf("undo %d starts a writer: %v", i, first)
		}
	}
	for _, want := range []string{"LPUSH q a b c", "RPUSH q d", "ZADD q NX 1 e 2 f", "ZADD q NX 3 " + large, "ZADD q NX 4 g", ""} {
		if q.empty() {
			t.Error("the queue is empty while its writer runs")
		}
		if got := string(bytes.Join(q.next(key), []byte(" "))); got != want {
			t.Errorf("got %.40q, want %.40q", got, want)
		}
	}
	if !q.empty() {
		t.Error("the key remains after its writer has exited")
	}
}

// TestWhatWasServedIsNotDropped: a leader may have served a call before it is asked to end it.
func TestWhatWasServedIsNotDropped(t *testing.T) {
	w := blockingCall{err: protocol.ErrUnblocked}
	for _, proto := range []int{2, 3} {
		var served, nothing protocol.Writer
		served.SetProto(proto)
		nothing.SetProto(proto)
		served.Bulk([]byte("x"))
		nothing.NullArray()
		if !w.settle(&served, 0) || served.Errors() != 0 {
			t.Error("an element was dropped for an error")
		}
		if w.settle(&nothing, 0) || nothing.LastErrorCode() != "UNBLOCKED" {
			t.Error("a wait that found nothing ended without the error")
		}
	}
}
