package store_test

import (
	"strings"
	"testing"
)

func TestValueThatASnapshotKeepsIsChargedOnce(t *testing.T) {
	const size = 1 << 20
	ks := partitioned(t, 1)
	db := ks.View()
	put(db, "key", strings.Repeat("v", size), 0)
	before := ks.Charged()
	sn, err := ks.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	put(db, "key", "short", 0)
	if got := ks.Charged() - before; got < size || got > size+size/8 {
		t.Errorf("%d bytes are charged for a value of %d", got, size)
	}
	sn.Close()
	if got := ks.Charged() - before; got != 0 {
		t.Errorf("%d bytes remain charged", got)
	}
}
