//go:build !invariants

package heap

func poison(*Heap, uint64, uint64) {}
