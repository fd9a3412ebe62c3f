package shard

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cachedserver/cached/protocol/pack"
)

func TestLargeBatchIsEnclosedInPlaceOnce(t *testing.T) {
	b := &batch{origin: 7, seq: 1}
	b.add([][]byte{[]byte("SET"), []byte("k"), bytes.Repeat([]byte("v"), largeBatch)})
	want := append(b.append([]byte("first")), '1')
	first := b.enclose([]byte("first"), []byte("1"))
	if &first[len(first)-1-len(b.body)] != &b.body[0] {
		t.Error("the commands were copied")
	}
	if retry := b.enclose([]byte("retry"), []byte("2")); !bytes.Equal(retry, append(b.append([]byte("retry")), '2')) {
		t.Error("the retry is encoded incorrectly")
	}
	if !bytes.Equal(first, want) {
		t.Error("the first message is incorrect after the retry")
	}
}

func TestForwardedBatchBecomesEntryInPlace(t *testing.T) {
	var sent, received batch
	sent.add([][]byte{[]byte("SET"), []byte("k"), bytes.Repeat([]byte("value"), largeBatch)})
	message := slices.Grow(sent.append(nil), 2*frameMargin)
	received.decode(&pack.Reader{Rest: message})
	received.adopt(message)
	entry := received.enclose([]byte("head"), nil)
	if !bytes.Equal(entry, sent.append([]byte("head"))) {
		t.Error("the entry is incorrect")
	}
	if &entry[len(entry)-len(sent.body)] != &message[frameMargin] {
		t.Error("the entry does not use the message's memory")
	}
}
