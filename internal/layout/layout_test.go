package layout

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cachedserver/cached/protocol"
)

func TestPartitionsCoverAllSlotsInOrder(t *testing.T) {
	for _, count := range []int{1, 16, 4096} {
		l, next := New(count), 0
		for p := range l.Count() {
			first, last := l.FirstSlot(p), l.LastSlot(p)
			if first != next || last-first+1 != l.Width() || l.OfSlot(first) != p || l.OfSlot(last) != p || !l.Has(p) {
				t.Fatalf("partition %d of %d has slots %d-%d, want %d slots from %d", p, count, first, last, l.Width(), next)
			}
			next = last + 1
		}
		if next != protocol.Slots || l.Has(-1) || l.Has(count) {
			t.Errorf("%d partitions: %d slots, Has(-1) = %t, Has(count) = %t", count, next, l.Has(-1), l.Has(count))
		}
	}
}

func TestKeysMapToPartitions(t *testing.T) {
	keys := bytes.Fields([]byte("foo {foo}x bar")) // slots 12182, 12182 and 5061
	for count, want := range map[int][]int{0: {0}, 1: {0}, 16: {4, 11}, 4096: {1265, 3045}} {
		l := New(count)
		if got := l.OfKeys(keys); !slices.Equal(got, want) {
			t.Errorf("%d partitions: OfKeys = %v, want %v", count, got, want)
		}
		got := []bool{l.Partitioned(), l.AllIn(want[0], keys), l.Together(keys), l.Together(keys[:2])}
		if want := []bool{count > 0, count <= 1, count == 1, true}; !slices.Equal(got, want) {
			t.Errorf("%d partitions: Partitioned, AllIn, Together, Together in one slot = %v, want %v", count, got, want)
		}
	}
}

func TestAllExceptOmitsOnePartition(t *testing.T) {
	if got, want := New(4).AllExcept(1), []int{0, 2, 3}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
