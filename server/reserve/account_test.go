package reserve

import "testing"

func TestAttributeKeepsTheTotal(t *testing.T) {
	for heap, want := range map[int64]Balances{
		0:   {},
		20:  {TLS: 15, RaftLogs: 5},
		100: {TLS: 30, RaftLogs: 10, Heap: 60},
	} {
		got := Balances{Heap: heap}
		if got.Attribute(Heap, Balances{TLS: 30, RaftLogs: 10}); got != want {
			t.Errorf("heap of %d bytes: got %v, want %v", heap, got, want)
		}
	}
}
