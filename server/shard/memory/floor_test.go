package memory

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/server/reserve"
)

// leak gives the node a floor far above its data, and then takes all its memory.
func (n *node) leak() {
	n.ks.SetFloor(func(int64) int64 { return maxMemory * 7 / 8 })
	n.c.Broadcast()
	n.ks.Charge(reserve.Heap, maxMemory)
	n.c.Broadcast()
}

// evictFor carries out the requested evictions for a time, and returns their size.
func (n *node) evictFor(d time.Duration) (bytes int64) {
	for end := time.After(d); ; {
		select {
		case <-end:
			return bytes
		case x := <-n.evictions:
			before := n.ks.Dataset()
			for before-n.ks.Dataset() < x.Bytes && n.ks.Evict(nowMs()) {
			}
			x.Chosen(before - n.ks.Dataset())
			bytes += x.Freed()
			x.End(nil)
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func TestWriteBelowTheFloorEvictsAtMostItsOwnSize(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		n.leak()
		if evicted := n.evictFor(maxWait); evicted > 0 {
			t.Fatalf("the leak has evicted %d bytes", evicted)
		}

		w := n.hold(t, largeWrite) // exceeds the write window
		if evicted := n.evictFor(maxWait / 2); evicted == 0 || evicted > largeWrite {
			t.Errorf("a write of %d bytes has evicted %d", largeWrite, evicted)
		}
		if len(w.resumed) == 0 || (<-w.resumed).Refused {
			t.Error("the write was not admitted")
		}
	})
}

func TestShortageEvictsNothingForReplicasThatAreBehind(t *testing.T) {
	withNode(t, "allkeys-lru", func(t *testing.T, n *node) {
		n.setPending(maxMemory/2, 0)
		n.c.Broadcast()
		n.leak()
		if evicted := n.evictFor(maxWait); evicted > 0 {
			t.Errorf("%d bytes were evicted", evicted)
		}
	})
}
