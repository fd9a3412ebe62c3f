package tracking

import (
	"fmt"
	"strings"
	"testing"
)

func TestKeysBeyondTheByteLimitAreInvalidated(t *testing.T) {
	const limit, reads = 64 << 10, 2000
	for _, keyLen := range []int{8, 4000} {
		w := newWorld(t)
		c := w.client(1, 3, "")
		w.Bound(0, limit)
		for i := range reads {
			w.Remember(fmt.Appendf(nil, "%0*d", keyLen, i), 1)
			w.Trim()
		}
		if held := w.held.Load(); held > limit || held < limit/2 {
			t.Errorf("keys of %d bytes: the table holds %d bytes, want almost %d", keyLen, held, limit)
		}
		if keys, _, _ := w.Figures(); int(keys)+len(c.told) != reads {
			t.Errorf("keys of %d bytes: %d are tracked and %d invalidated, want %d in total", keyLen, keys, len(c.told), reads)
		}
		if w.Stop(1); w.held.Load() != 0 {
			t.Errorf("%d bytes are charged for an empty table", w.held.Load())
		}
	}
}

func TestReadersOfOneKeyCountAgainstTheByteLimit(t *testing.T) {
	const limit = 4 << 10
	w := newWorld(t)
	w.Bound(0, limit)
	for client := range uint64(10_000) { // as from a connection per request
		w.Remember([]byte("k"), client+1)
		w.Trim()
	}
	if _, items, _ := w.Figures(); items > limit/readerCost {
		t.Errorf("%d readers are remembered", items)
	}
}

func TestPrefixesAreChargedAndLimited(t *testing.T) {
	w := newWorld(t)
	c := w.client(1, 3, "BCAST")
	if err := w.track(c, "BCAST"); err != nil || w.held.Load() != prefixCost {
		t.Errorf("after repeating BCAST: error %v, %d bytes charged, want %d", err, w.held.Load(), prefixCost)
	}
	w.Stop(1)
	half := strings.Repeat("x", maxPrefixBytes/2)
	if err := w.track(c, "BCAST PREFIX a"+half); err != nil {
		t.Fatal(err)
	}
	if err := w.track(c, "BCAST PREFIX b"+half); err != errManyPrefixes {
		t.Errorf("got %v, want %v", err, errManyPrefixes)
	}
	if w.Stop(1); w.held.Load() != 0 || len(w.lengths) != 0 {
		t.Errorf("%d bytes and %d lengths remain", w.held.Load(), len(w.lengths))
	}
}
