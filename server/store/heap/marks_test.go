package heap

import (
	"math/rand/v2"
	"testing"
)

func TestMarksKeepHandlesAsTheSetGrows(t *testing.T) {
	const limit = 3 * pageHandles
	handles := rand.New(rand.NewPCG(1, 2)).Perm(limit)[:maxSparse+40]
	handles[20] = 0
	var m Marks
	for range 2 { // Begin must empty a used set
		m.Begin(limit)
		for last, added := range handles {
			m.Set(uint32(added))
			for i, n := range handles {
				if got, want := m.Has(uint32(n)), i <= last; got != want {
					t.Fatalf("after %d handles, Has(%d) = %v, want %v", last+1, n, got, want)
				}
			}
			if !m.Has(limit) {
				t.Fatal("a handle that was issued after Begin is missing")
			}
		}
	}
}

func TestSmallMarksDoNotAllocate(t *testing.T) {
	var m Marks
	allocs := testing.AllocsPerRun(10, func() {
		m.Begin(1 << 30)
		for i := range uint32(8) {
			m.Set(i * pageHandles)
		}
	})
	if allocs != 0 {
		t.Errorf("got %v allocations, want 0", allocs)
	}
}
