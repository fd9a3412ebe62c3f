package bufpool

import (
	"bytes"
	"runtime"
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

func TestEverySizeHasAClass(t *testing.T) {
	for n, last := Smallest, 0; n <= Largest; n++ {
		index, capacity := class(n)
		if index < last || index > last+1 || index >= classes || capacity < n || capacity > n+n/classesPerDoubling {
			t.Fatalf("%d bytes: class %d after %d, capacity %d", n, index, last, capacity)
		}
		last = index
	}
}

func TestABufferIsReusedOnlyAfterItsLastReference(t *testing.T) {
	Poison()
	b, detached := Clone(make([]byte, 50_000)), Clone(make([]byte, 50_000))
	part := b[40_000:40_001:40_001]
	Retain(part)
	Detach(detached[9:])
	for _, x := range [][]byte{b, detached, make([]byte, cap(b)), nil} {
		Release(x)
	}
	if part[0] != 0 || detached[0] != 0 {
		t.Fatal("a buffer in use was poisoned")
	}
	if Release(part); part[0] == 0 || address(Get(50_000)) != address(b) {
		t.Error("the released buffer was not poisoned and reused")
	}
	if n := testing.AllocsPerRun(10, func() { Release(Get(50_000)) }); n != 0 {
		t.Errorf("%v allocations per reuse", n)
	}
}

func TestLeakedBuffersAreCountedAndFreeOnesDropped(t *testing.T) {
	settle := func() Stats {
		runtime.GC()
		Trim()
		Trim()
		return Read()
	}
	before := settle()
	Get(Largest)
	Release(Get(Largest))
	if got := settle(); got != (Stats{InUse: before.InUse, Leaked: before.Leaked + 1}) {
		t.Errorf("got %+v after %+v", got, before)
	}
	SetLimit(Largest)
	defer SetLimit(defaultLimit)
	a, b := Get(Largest), Get(Largest)
	Release(a)
	if Release(b); Read().FreeBytes != Largest {
		t.Errorf("%d bytes are free", Read().FreeBytes)
	}
}
