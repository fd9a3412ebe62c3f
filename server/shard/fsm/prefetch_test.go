package fsm

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/shard/wire"
)

func TestPrefetchSeesAllKeysInOrder(t *testing.T) {
	var body []byte
	key := 0
	for _, commands := range []int{3, 1, 20} {
		b := new(wire.Batch)
		for range commands {
			b.Add([][]byte{[]byte("SET"), fmt.Appendf(nil, "k%d", key), []byte("value")})
			key++
		}
		body = b.Append(body)
	}
	var w keyPrefetch
	w.begin(pack.Reader{Rest: body})
	expect := func(i int) {
		t.Helper()
		if got, want := string(w.next()), fmt.Sprintf("k%d", i); got != want {
			t.Errorf("key %d is %q", i, got)
		}
	}
	expect(0)
	w.left = 1 // the first is warm
	w.skip(3)  // and its batch is not run
	for i := 3; i < key; i++ {
		expect(i)
	}
	if left := w.next(); left != nil {
		t.Errorf("behind the last command there is %q", left)
	}
}

func TestPrefetchOfATruncatedEntry(t *testing.T) {
	b := new(wire.Batch)
	b.Add([][]byte{[]byte("PING")})
	b.Add([][]byte{[]byte("GET"), []byte("key")})
	body := b.Append(nil)
	for n := range body {
		var w keyPrefetch
		w.begin(pack.Reader{Rest: body[:n]})
		for range 4 {
			w.next()
		}
		w.skip(2)
	}
}
