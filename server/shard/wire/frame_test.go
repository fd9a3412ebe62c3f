package wire

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cachedserver/cached/protocol/pack"
)

func TestLargeBatchIsEnclosedInPlaceOnce(t *testing.T) {
	b := &Batch{Origin: 7, Seq: 1}
	b.Add([][]byte{[]byte("SET"), []byte("k"), bytes.Repeat([]byte("v"), largeBatch)})
	want := append(b.Append([]byte("first")), '1')
	first := b.Enclose([]byte("first"), []byte("1"))
	if &first[len(first)-1-len(b.Body)] != &b.Body[0] {
		t.Error("the commands were copied")
	}
	if retry := b.Enclose([]byte("retry"), []byte("2")); !bytes.Equal(retry, append(b.Append([]byte("retry")), '2')) {
		t.Error("the retry is encoded incorrectly")
	}
	if !bytes.Equal(first, want) {
		t.Error("the first message is incorrect after the retry")
	}
}

func TestForwardedBatchBecomesEntryInPlace(t *testing.T) {
	var sent, received Batch
	sent.Add([][]byte{[]byte("SET"), []byte("k"), bytes.Repeat([]byte("value"), largeBatch)})
	message := slices.Grow(sent.Append(nil), 2*frameMargin)
	received.Decode(&pack.Reader{Rest: message})
	received.Adopt(message)
	entry := received.Enclose([]byte("head"), nil)
	if !bytes.Equal(entry, sent.Append([]byte("head"))) {
		t.Error("the entry is incorrect")
	}
	if &entry[len(entry)-len(sent.Body)] != &message[frameMargin] {
		t.Error("the entry does not use the message's memory")
	}
}
