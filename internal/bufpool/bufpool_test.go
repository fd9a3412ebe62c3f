package bufpool

import (
	"bytes"
	"testing"
)

func TestGrowKeepsTheContentsWhileOldBuffersAreReused(t *testing.T) {
	var b, want []byte
	for i, n := range []int{0, 1, Smallest/2 - 1, 1, Smallest, Smallest + 1, Largest / 2, Largest + 1} {
		old := cap(b)
		if b = Grow(b, n); cap(b)-len(b) < n {
			t.Fatalf("room for %d bytes, want %d", cap(b)-len(b), n)
		}
		clear(Get(old)[:old])
		more := bytes.Repeat([]byte{byte(1 + i)}, n)
		if b, want = append(b, more...), append(want, more...); !bytes.Equal(b, want) {
			t.Fatalf("the contents changed while growing by %d bytes", n)
		}
	}
}

func TestPutIgnoresOtherCapacities(t *testing.T) {
	Put(make([]byte, Smallest+1))
	if b := Get(2 * Smallest); len(b) != 0 || cap(b) < 2*Smallest {
		t.Errorf("length %d, capacity %d", len(b), cap(b))
	}
}
